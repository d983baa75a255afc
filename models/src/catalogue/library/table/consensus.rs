//! Libraries for etcd, ZooKeeper, Consul and Kubernetes.

use super::{Library, on};

pub(super) fn all() -> Vec<Library> {
    vec![
        on("etcd", ("https://github.com/etcd-io/etcd", "c34dc7ee0, 2026-08-20"))
            .named("etcd-concurrency", "etcd concurrency.Mutex (Go)")
            .renews()
            .has_tokens()
            .lease_s(60)
            .omits("reusing a session after an error"),
        on("etcd-jetcd", ("https://github.com/etcd-io/jetcd", "23b61f14, 2026-06-17"))
            .named("jetcd", "jetcd Lock with keepAlive (Java)")
            .renews()
            .has_tokens()
            .omits("keepalive observers"),
        on("zookeeper", ("https://github.com/apache/curator", "88dee99a, 2026-07-20"))
            .named("curator", "Curator InterProcessMutex without a connection listener (Java)")
            .renews()
            // Curator requests 60 s, which a server with the sample configuration caps.
            .lease_s(40)
            .omits("re-entrance and revocation"),
        on("consul-monitor-only", ("https://github.com/hashicorp/consul", "89ef229"))
            .named("consul-api", "Consul api.Lock, whose holder watches the returned channel (Go)")
            .renews()
            .listens()
            .lease_s(15)
            .default_ms("consul_check_fails_after", 8_000, 8_000)
            .omits(
                "Serf (its detection time is an estimate, and a paused client also fails the check), \
                 and the retry schedule of failed renewals",
            ),
        on("kubernetes", ("https://github.com/kubernetes/client-go", "32ce75a7d, 2026-07-24"))
            .named(
                "client-go",
                "client-go leader election, whose leader stops when its context is cancelled (Go)",
            )
            .renews()
            .listens()
            .lease_s(15)
            .omits("work that ignores the context (deadline_check=off)"),
    ]
}
