//go:build kubernetes

package kubetest

import (
	"testing"
)

const (
	pki        = "/var/lib/pki"
	kubeconfig = pki + "/super-admin.conf"
)

// startKubernetes starts a cluster of one machine, and points kubectl and ctr at it.
func startKubernetes(t *testing.T) {
	t.Setenv("KUBECONFIG", kubeconfig)
	t.Setenv("CONTAINERD_NAMESPACE", "k8s.io")
	// Without a version, kubeadm would look the latest one up.
	flags := "--cert-dir " + pki + " --kubernetes-version " + sh(t, "kubeadm version -o short")
	sh(t, "kubeadm init phase certs all %s", flags)
	sh(t, "kubeadm init phase kubeconfig super-admin %s --kubeconfig-dir %s", flags, pki)

	daemon(t, "containerd", "--config=testdata/containerd.toml")
	daemon(t, "etcd", "--data-dir=/var/lib/etcd")
	daemon(t, "kube-apiserver",
		"--etcd-servers=http://127.0.0.1:2379",
		"--allow-privileged",
		"--authorization-mode=RBAC",
		"--service-cluster-ip-range=10.96.0.0/24",
		"--client-ca-file="+pki+"/ca.crt",
		"--tls-cert-file="+pki+"/apiserver.crt",
		"--tls-private-key-file="+pki+"/apiserver.key",
		"--kubelet-client-certificate="+pki+"/apiserver-kubelet-client.crt",
		"--kubelet-client-key="+pki+"/apiserver-kubelet-client.key",
		"--kubelet-preferred-address-types=InternalIP",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file="+pki+"/sa.pub",
		"--service-account-signing-key-file="+pki+"/sa.key")
	await(t, "ctr version")
	await(t, "kubectl get --raw /readyz")
	sh(t, "kubectl create clusterrolebinding exec --clusterrole system:kubelet-api-admin "+
		"--user kube-apiserver-kubelet-client")

	daemon(t, "kube-controller-manager", "--kubeconfig="+kubeconfig, "--leader-elect=false",
		"--flex-volume-plugin-dir=/var/lib/kubelet/volume-plugins")
	daemon(t, "kube-scheduler", "--kubeconfig="+kubeconfig, "--leader-elect=false")
	daemon(t, "coredns", "-conf=testdata/Corefile")
	daemon(t, "kubelet", "--kubeconfig="+kubeconfig, "--config=testdata/kubelet.yaml", "--node-ip="+machineIP)
	await(t, "kubectl wait node/machine --for condition=Ready")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sh(t, "kubectl get pods -A && kubectl events -A --types Warning"))
		}
	})
}
