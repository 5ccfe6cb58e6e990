"""Starts a real Kubernetes cluster with one node inside the sandbox of sandbox.py.

The cluster has the usual daemons, a bridge network, local volumes, and CoreDNS with the 30-second cache that kubeadm
configures. It cannot pull images, and its network plugin does not enforce NetworkPolicies.
"""

import hashlib
import ipaddress
import json
import os
import pathlib
import platform
import resource
import shutil
import subprocess

from harness import tools
from harness.cluster import check, output
from harness.sandbox import HOST_ADDRESS, HOST_NAME, UNSUPPORTED

CONDA_PACKAGES = (
    "kubernetes-server=1.34",
    "kubernetes-node=1.34",
    "kubernetes-client=1.34",
    "kubernetes-helm=4",
    "coredns",
)
DEBIAN_PACKAGES = (
    "containerd",
    "runc",
    "containernetworking-plugins",
    "etcd-server",
    "nftables",
    "iproute2",
    "openssl",
)
POD_NETWORK = "10.244.0.0/22"
PAUSE_IMAGE = "docker.io/local/pause:1"
DNS_CACHE_S = 30
# Volumes are never reused, so this limits the number of claims in one run.
VOLUMES_MAX = 60
# The kubelet does not start unless it reads these values.
KUBELET_SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1000000,
    "kernel/keys/root_maxbytes": 25000000,
}

CONTAINERD_CONFIG = f"""
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/run/containerd-opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE_IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d" }}
"""


def install_tools():
    """Downloads Kubernetes, Helm and a container runtime. Pass this function to `run_in_sandbox`."""
    check(shutil.which("gcc"), f"{UNSUPPORTED}: gcc is not installed")
    return tools.install_conda_packages("kubernetes", CONDA_PACKAGES), tools.unpack_debian_packages(
        "kubernetes", DEBIAN_PACKAGES
    )


def create(*resources):
    """Creates the Kubernetes objects that the dictionaries describe."""
    text = json.dumps({"apiVersion": "v1", "kind": "List", "items": resources})
    done = subprocess.run(["kubectl", "create", "--filename", "-"], input=text, capture_output=True, text=True)
    check(done.returncode == 0, f"kubectl create: {done.stderr.strip()}")


def set_next_pod_address(address):
    """Makes the network plugin assign `address` to the next pod, or the next free address if that is in use."""
    pathlib.Path("/var/lib/cni/networks/pods/last_reserved_ip.0").write_text(str(ipaddress.ip_address(address) - 1))


def start(sandbox):
    """Starts the cluster and loads the sandbox's image. Afterward, `kubectl` and `helm` use this cluster."""
    os.environ["KUBECONFIG"] = str(sandbox.scratch / "kubeconfig")
    start_api_server(sandbox)
    start_container_runtime(sandbox)
    sandbox.wait_for_command("kubectl", "get", "--raw", "/readyz")
    options = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"]
    # If the scheduler misses the event that makes a pod schedulable, it retries only after this time, by default 5 minutes.
    sandbox.start_daemon("kube-scheduler", *options, "--pod-max-in-unschedulable-pods-duration=5s")
    sandbox.start_daemon(
        "kube-controller-manager",
        *options,
        "--service-account-private-key-file=accounts.key",
        "--root-ca-file=pki/apiserver.crt",
        "--pvclaimbinder-sync-period=3s",
    )
    start_kubelet(sandbox)
    start_services(sandbox)
    create_volumes()
    sandbox.wait_for_command("kubectl", "wait", "--for=condition=Ready", f"node/{HOST_NAME}", "--timeout=5s")


def start_api_server(sandbox):
    output("openssl", "genrsa", "-out", sandbox.scratch / "accounts.key", "2048")
    (sandbox.scratch / "tokens.csv").write_text("test,admin,1,system:masters\n")
    (sandbox.scratch / "kubeconfig").write_text(
        json.dumps(
            {
                "apiVersion": "v1",
                "kind": "Config",
                "current-context": "sandbox",
                "clusters": [
                    {
                        "name": "sandbox",
                        "cluster": {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True},
                    }
                ],
                "users": [{"name": "admin", "user": {"token": "test"}}],
                "contexts": [{"name": "sandbox", "context": {"cluster": "sandbox", "user": "admin"}}],
            }
        )
    )
    sandbox.start_daemon("etcd", "--data-dir=/run/etcd")
    sandbox.start_daemon(
        "kube-apiserver",
        "--etcd-servers=http://127.0.0.1:2379",
        "--cert-dir=pki",
        f"--advertise-address={HOST_ADDRESS}",
        "--service-cluster-ip-range=10.96.0.0/16",
        "--token-auth-file=tokens.csv",
        "--authorization-mode=RBAC",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
        "--service-account-issuer=https://kubernetes.default.svc",
        "--kubelet-preferred-address-types=InternalIP",
    )


def start_container_runtime(sandbox):
    bridge = {
        "type": "bridge",
        "bridge": "cni0",
        "isDefaultGateway": True,
        "hairpinMode": True,
        "ipam": {"type": "host-local", "subnet": POD_NETWORK},
    }
    networks = pathlib.Path("/etc/cni/net.d")
    networks.mkdir(parents=True, exist_ok=True)
    (networks / "00-pods.conflist").write_text(json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}))
    (sandbox.scratch / "containerd.toml").write_text(CONTAINERD_CONFIG)
    sandbox.start_daemon("containerd", "--config=containerd.toml")
    images = [build_pause_image(sandbox.scratch / "pause"), sandbox.image]
    sandbox.wait_for_command("ctr", "version")
    for image in images:
        output("ctr", "--namespace=k8s.io", "images", "import", image)


def build_pause_image(directory):
    """Builds the image whose process holds each pod's namespaces, and returns its path."""
    directory.mkdir()
    (directory / "pause.c").write_text("int pause(void); int main(void) { for (;;) pause(); }")
    output("gcc", "-static", "-o", "pause", "pause.c", cwd=directory)
    output("tar", "--create", "--mode=0755", "--file", "layer.tar", "pause", cwd=directory)
    layer = hashlib.sha256((directory / "layer.tar").read_bytes()).hexdigest()
    (directory / "config.json").write_text(
        json.dumps(
            {
                "architecture": "arm64" if platform.machine() == "aarch64" else "amd64",
                "os": "linux",
                "config": {"Entrypoint": ["/pause"], "User": "65535:65535"},
                "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}"]},
            }
        )
    )
    (directory / "manifest.json").write_text(
        json.dumps([{"Config": "config.json", "RepoTags": [PAUSE_IMAGE], "Layers": ["layer.tar"]}])
    )
    output("tar", "--create", "--file", "image.tar", "manifest.json", "config.json", "layer.tar", cwd=directory)
    return directory / "image.tar"


def start_kubelet(sandbox):
    # Cover the sysctls with ordinary files, so that the machine's real settings do not change.
    for name, value in KUBELET_SYSCTLS.items():
        if os.path.exists(f"/proc/sys/{name}"):
            file = pathlib.Path("/run", name.replace("/", "."))
            file.write_text(f"{value}\n")
            output("mount", "--bind", file, f"/proc/sys/{name}")
    (sandbox.scratch / "kubelet.json").write_text(
        json.dumps(
            {
                "apiVersion": "kubelet.config.k8s.io/v1beta1",
                "kind": "KubeletConfiguration",
                "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
                "authorization": {"mode": "AlwaysAllow"},
                "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
                "clusterDNS": [HOST_ADDRESS],
                "clusterDomain": "cluster.local",
                "volumePluginDir": "/var/lib/kubelet/volume-plugins",
                # Accept the machine as it is.
                "failSwapOn": False,
                "oomScoreAdj": 0,
                "protectKernelDefaults": True,
                "makeIPTablesUtilChains": False,
                "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
                "evictionHard": {"memory.available": "10Mi"},
                "imageGCHighThresholdPercent": 100,
            }
        )
    )
    sandbox.start_daemon("kubelet", "--config=kubelet.json", "--kubeconfig=kubeconfig", f"--node-ip={HOST_ADDRESS}")


def start_services(sandbox):
    """Starts kube-proxy and CoreDNS, which give Services their addresses and names."""
    filter_bridges = pathlib.Path("/proc/sys/net/bridge/bridge-nf-call-iptables")
    check(filter_bridges.exists(), f"{UNSUPPORTED}: the kernel module br_netfilter is not loaded")
    filter_bridges.write_text("1")
    kubeconfig = os.environ["KUBECONFIG"]
    (sandbox.scratch / "proxy.json").write_text(
        json.dumps(
            {
                "apiVersion": "kubeproxy.config.k8s.io/v1alpha1",
                "kind": "KubeProxyConfiguration",
                "mode": "nftables",
                "clusterCIDR": POD_NETWORK,
                "clientConnection": {"kubeconfig": kubeconfig},
                # Accept the machine as it is.
                "oomScoreAdj": 0,
                "conntrack": {"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
            }
        )
    )
    sandbox.start_daemon("kube-proxy", "--config=proxy.json")
    (sandbox.scratch / "Corefile").write_text(f"""
        .:53 {{
            bind {HOST_ADDRESS}
            kubernetes cluster.local {{
                kubeconfig {kubeconfig}
                ttl {DNS_CACHE_S}
            }}
            cache {DNS_CACHE_S}
        }}""")
    sandbox.start_daemon("coredns", "-conf=Corefile")
    with open("/etc/resolv.conf", "a") as resolver:
        resolver.write("search cluster.local\noptions ndots:5\n")


def create_volumes():
    """Creates the default storage class, with a fixed number of local volumes."""
    resources = [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer",
            "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        }
    ]
    any_node = {
        "required": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}]
        }
    }
    for number in range(VOLUMES_MAX):
        path = f"/var/lib/volumes/{number}"
        os.makedirs(path)
        resources.append(
            {
                "apiVersion": "v1",
                "kind": "PersistentVolume",
                "metadata": {"name": f"volume-{number}"},
                "spec": {
                    "capacity": {"storage": "100Gi"},
                    "accessModes": ["ReadWriteOnce"],
                    "storageClassName": "local",
                    "local": {"path": path},
                    "nodeAffinity": any_node,
                },
            }
        )
    create(*resources)


def find_volume(claim):
    """Returns the directory that holds the files of the PersistentVolumeClaim `claim`."""
    volume = output("kubectl", "get", "pvc", claim, "--output=jsonpath={.spec.volumeName}")
    return pathlib.Path(output("kubectl", "get", "pv", volume, "--output=jsonpath={.spec.local.path}"))
