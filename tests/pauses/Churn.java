public class Churn {
    public static void main(String[] args) throws Exception {
        byte[][] live = new byte[20_000][];
        for (int i = 0; i < 100_000; i++) {
            live[i % live.length] = new byte[1_000];
            if (i % 50_000 == 25_000) {
                System.out.println("[INFO] Pause requested by user after 9000.000ms");
                Thread.sleep(200);
                System.gc();
            }
        }
    }
}
