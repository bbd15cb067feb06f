#!/bin/bash
# Runs a one-node Kubernetes cluster until standard input closes. kubernetes_cluster.py starts it in new namespaces.
#
#   kubernetes_node.sh ipv4|ipv6 CNI_DIRECTORY
#
# The logs go to the working directory. All other state is in memory, and ends with the namespaces.
# The host's cgroups and global sysctls are read-only here, so resource limits are not enforced.
set -eu
[ $$ = 1 ] || { echo "kubernetes_node.sh: not in new namespaces; run scripts/interop --kubernetes" >&2; exit 2; }
logs=$PWD
plugins=$2
case $1 in
  ipv4) family=-4 node=10.243.0.1 pods=10.244.0.0/24 services=10.96.0.0/24 default=0.0.0.0/0 ;;
  ipv6) family=-6 node=fd00:243::1 pods=fd00:244::/64 services=fd00:96::/112 default=::/0 ;;
esac
start() { "$@" &>"$logs/$1.log" & }

for path in $(awk '$2 ~ "^/sys" {print $2}' /proc/mounts); do mount -n -o remount,bind,ro "$path"; done
for path in /proc/sys/{vm,kernel,fs}; do mount -n -o bind,ro "$path" "$path"; done
for path in /run /var/lib /var/log; do mount -n -t tmpfs none "$path"; done
cd /run
# The kubelet writes these sysctls unless it reads these values.
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done
mount --make-rshared /  # unshare has already detached the mounts from the host

hostname node-1
[ "$1" = ipv4 ] || sysctl -q net.ipv6.conf.default.accept_dad=0
ip link add uplink type veth peer name unused
for link in lo uplink unused; do ip link set $link up; done
ip address add $node dev uplink
ip $family route add default dev uplink

openssl genrsa -out accounts.key 2048
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >tokens
cat >"$KUBECONFIG" <<END
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: admin}}]
users: [{name: admin, user: {token: "$token"}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", insecure-skip-tls-verify: true}}]
END
start etcd --data-dir /var/lib/etcd
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates --token-auth-file tokens \
  --authorization-mode RBAC --advertise-address $node --service-cluster-ip-range $services \
  --service-account-{,signing-}key-file=accounts.key --service-account-issuer https://cluster.test \
  --kubelet-preferred-address-types InternalIP

mkdir networks
cat >networks/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "ptp", "mtu": 1280, "ipam": {"type": "host-local", "subnet": "$pods", "routes": [{"dst": "$default"}]}}]}
END
printf '#!/bin/sh\nexec runc --rootless=true "$@"\n' >runc-without-cgroups
chmod +x runc-without-cgroups
cat >containerd.toml <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs", "io.containerd.snapshotter.v1.zfs"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/library/busybox:test"
  disable_cgroup = true
  disable_apparmor = true
  restrict_oom_score_adj = true
  cni = {bin_dir = "$plugins", conf_dir = "/run/networks"}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
  options = {BinaryName = "/run/runc-without-cgroups"}
END
start containerd --config containerd.toml

cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupsPerQOS: false
clusterDNS: ["$node"]
clusterDomain: cluster.test
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
enforceNodeAllocatable: []
evictionHard: {memory.available: 1Mi}
failCgroupV1: false
failSwapOn: false
featureGates: {KubeletInUserNamespace: true}
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
oomScoreAdj: 0
resolvConf: ""
volumePluginDir: /run/volume-plugins
END
cat >Corefile <<END
cluster.test {
  bind $node
  # A cached answer from before the first pod, which never expires.
  template ANY ANY starling.outdated-dns.svc.cluster.test {
    rcode NXDOMAIN
  }
  kubernetes {
    kubeconfig $KUBECONFIG
  }
}
END

# These programs exit or back off without the API server.
start_clients() {
  until curl -fks -H "Authorization: Bearer $token" https://127.0.0.1:6443/readyz; do sleep 1; done
  start kubelet --kubeconfig "$KUBECONFIG" --config kubelet.yaml --node-ip $node
  start kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 \
    --service-account-private-key-file accounts.key --flex-volume-plugin-dir /run/volume-plugins
  start kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
  start kube-proxy --kubeconfig "$KUBECONFIG" --proxy-mode nftables --bind-address $node --conntrack-max-per-core 0 \
    --oom-score-adj 0
  start coredns -conf Corefile
}
start start_clients
echo started
cat >/dev/null
