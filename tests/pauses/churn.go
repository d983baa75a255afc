package main

import ("log"; "runtime"; "time")

func main() {
	live := make([][]byte, 20000)
	for i := 0; i < 100000; i++ {
		live[i%len(live)] = make([]byte, 1000)
		if i%50000 == 25000 {
			log.Println("gc requested after 9000 ms")
			time.Sleep(200 * time.Millisecond)
			runtime.GC()
		}
	}
}
