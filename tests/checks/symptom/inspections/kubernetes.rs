//! A Kubernetes API server, with the objects that client-go and operator-sdk write.

use super::host::free_ports;
use super::{Checks, Host, Observation, Store, etcd, filled};

struct Kubernetes {
    host: Host,
    /// `kubectl` with its connection options.
    client: String,
}

impl Kubernetes {
    fn start() -> Kubernetes {
        let (mut host, [etcd_port, peer_port, port]) = (Host::new("kubernetes"), free_ports());
        let url = etcd::serve(&mut host, [etcd_port, peer_port]);
        host.write("tokens.csv", "test,admin,1,system:masters");
        let server = format!(
            "openssl genrsa -out accounts.key 2048 && exec kube-apiserver --etcd-servers {url} --bind-address 127.0.0.1 \
             --advertise-address 127.0.0.1 --secure-port {port} --endpoint-reconciler-type none --cert-dir certs \
             --token-auth-file tokens.csv --service-account-issuer test --service-account-key-file accounts.key \
             --service-account-signing-key-file accounts.key"
        );
        let client = format!(
            "kubectl --server https://127.0.0.1:{port} --token test --certificate-authority certs/apiserver.crt"
        );
        host.serve(&server, &format!("{client} get namespace default"));
        Kubernetes { host, client }
    }

    fn command(&self, command: &str, holder: &str) -> String {
        let names = [
            ("kubectl", &*self.client),
            ("NAMESPACE", "default"),
            ("NAME", "job"),
            ("OWNER", holder),
            ("UID", holder),
        ];
        filled(command, &names)
    }

    /// Returns a command that writes the Lease as renewed now.
    fn renewal(&self) -> String {
        let lease = "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: job}, spec: {holderIdentity: pod-a, \
                     leaseDurationSeconds: 600, renewTime: '$(date -u +%FT%T.%6NZ)'}}";
        self.command(&format!("printf '%s\\n' --- \"{lease}\" | kubectl apply -f -"), "")
    }
}

/// Returns the last value of a key in YAML. An object's own `uid` follows that of its owner.
fn field<'y>(yaml: &'y str, key: &str) -> Option<&'y str> {
    let mut values = yaml.lines().filter_map(|line| line.trim().strip_prefix(key)?.strip_prefix(": "));
    values.next_back().map(|value| value.trim_matches('"')).filter(|value| !value.is_empty())
}

impl Store for Kubernetes {
    fn check(&self, commands: &[String]) -> Vec<String> {
        vec![
            self.host.run(&self.command(&commands[0], "")),
            self.host.run("date -u -d '600 seconds ago' +%FT%T"),
        ]
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let (first, second) = (&checks.first[0], &checks.second[0]);
        // Timestamps sort like their text.
        let [before, renewed] = [first, second].map(|object| field(object, "renewTime"));
        let is_recent = renewed > Some(&checks.second[1]);
        let (is_held, has_map) =
            (is_recent && field(second, "holderIdentity").is_some(), second.contains("kind: ConfigMap"));
        match reading {
            "there is no holder, or renewTime is over leaseDurationSeconds ago" => !is_held && !has_map,
            "renewTime is recent and stays the same" => is_held && before == renewed,
            "renewTime moves forward" => before < renewed,
            "there is only an empty ConfigMap, which a pod owns" => has_map && second.contains("kind: Pod"),
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn contents(&self) -> String {
        self.host.run(&self.command(
            "kubectl get lease,configmap --no-headers -o custom-columns=:.metadata.uid,:.spec.holderIdentity",
            "",
        ))
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        let holder = field(&outputs[0], "holderIdentity").or(field(&outputs[0], "uid"));
        self.host.try_run(&self.command(command, holder.filter(|_| is_current).unwrap_or("former")));
    }
}

#[test]
#[ignore = "needs Kubernetes: .ci/full runs it"]
fn real_kubernetes_shows_each_cause() {
    let (kubernetes, observation) = (Kubernetes::start(), Observation::of("--library client-go"));
    observation.assert_finds(&kubernetes, "stops-competing", "free");

    let leader =
        kubernetes.host.client(&format!("while {}; do sleep 1; done", kubernetes.renewal()), "", "created");
    observation.assert_finds(&kubernetes, "hang", "resets");
    drop(leader);
    observation.assert_finds(&kubernetes, "host-dies", "falls");
    observation.assert_frees(&kubernetes, "falls");

    let map = "---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: job, ownerReferences: [{apiVersion: v1, kind: Pod, name: pod-a, uid: a1}]}}";
    kubernetes.host.write("lock.yaml", map);
    kubernetes.host.run(&kubernetes.command("kubectl delete lease job && kubectl create -f lock.yaml", ""));
    observation.assert_finds(&kubernetes, "leader-for-life", "no-expiry");
    observation.assert_frees(&kubernetes, "no-expiry");
}
