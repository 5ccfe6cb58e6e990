"""Exports metrics to a gRPC server that is made with OpenTelemetry's Python libraries."""

import contextlib
import json
import pathlib
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from harness.cluster import Cluster, Node, die_with_parent, free_ports, make_certificates, wait_for
from harness.tools import install_python_group

pytestmark = pytest.mark.api

type Json = dict[str, Any]
type MakeCluster = Callable[..., Cluster]


class Collector:
    """The address and the output of otlp_collector.py."""

    def __init__(self, port: int, output: pathlib.Path) -> None:
        self.flags = ["-otlp-endpoint", f"localhost:{port}"]
        self.output = output

    def list_exports(self) -> list[Json]:
        # The first line is "ready", and the last may be incomplete.
        return [json.loads(line) for line in self.output.read_text().split("\n")[1:-1]]


@contextlib.contextmanager
def run_collector(directory: pathlib.Path, *certificates: pathlib.Path) -> Iterator[Collector]:
    [port] = free_ports(1)
    script = pathlib.Path(__file__).with_name("otlp_collector.py")
    command = [install_python_group("otlp") / "python", script, str(port), *certificates]
    output = directory / "exports.jsonl"
    with output.open("w") as file, subprocess.Popen(command, stdout=file, preexec_fn=die_with_parent) as process:
        try:
            wait_for(output.read_text, "the collector to start")
            yield Collector(port, output)
        finally:
            process.kill()


def list_metrics(export: Json) -> dict[str, Json]:
    return {metric["name"]: metric for metric in export["resourceMetrics"][0]["scopeMetrics"][0]["metrics"]}


def read_attributes(holder: Json) -> dict[str, str]:
    return {attribute["key"]: attribute["value"]["stringValue"] for attribute in holder.get("attributes", [])}


def wait_for_status(node: Node, member: str) -> Json:
    wait_for(lambda: node.status("otlp_metrics").get(member), f"{member} in the status")
    return node.status("otlp_metrics")


def test_export_with_mutual_tls(make_cluster: MakeCluster, quorlited: pathlib.Path, tmp_path: pathlib.Path) -> None:
    tls = tmp_path / "tls"
    make_certificates(quorlited, tls)
    env = {
        "OTEL_EXPORTER_OTLP_HEADERS": "authorization=Bearer%20hunter2",
        "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip",
        "OTEL_RESOURCE_ATTRIBUTES": "region=north,service.name=other",
    }
    with run_collector(tmp_path, tls) as collector:
        flags = [*collector.flags, "-otlp-metrics-interval=200ms", "-otlp-ca-cert", tls / "ca.pem"]
        flags += ["-otlp-cert", tls / "localhost.pem", "-otlp-key", tls / "localhost.key"]
        # The watermark causes a problem.
        flags += ["-disk-watermark=1000000000000000000"]
        node = make_cluster(1, flags=flags, env_for_node=lambda _: env).start().leader()
        node.query("SELECT 1")
        metadata = node.request("GET", "/metrics/metadata").json()

        def find_export() -> Json | None:
            for export in collector.list_exports():
                points = list_metrics(export).get("quorlite_problem", {}).get("gauge", {}).get("dataPoints", [])
                if any("disk" in read_attributes(point)["name"] for point in points):
                    return export
            return None

        export = wait_for(find_export, "an export with the problem")
        status = wait_for_status(node, "last_success")

    assert status["running"] and status["interval"] == "200ms" and "last_error" not in status
    assert export["headers"]["authorization"] == "Bearer hunter2"
    assert "hunter2" not in node.log.read_text()
    resource = read_attributes(export["resourceMetrics"][0]["resource"])
    assert (resource["service.name"], resource["service.instance.id"]) == ("rqlite", node.name)
    assert resource["region"] == "north"

    metrics = list_metrics(export)
    unavailable = {"raft.role", "raft.follower_lag_max", "cdc.service.fifo_size", "store.auto_optimize_duration"}
    for group, readings in metadata.items():
        for name, described in readings.items():
            if f"{group}.{name}" in unavailable:
                continue
            metric = metrics[f"rqlite.{group}.{name}"]
            assert (metric.get("unit", ""), metric["description"]) == (described["unit"], described["description"])
            [point] = metric["sum" if described["type"] == "counter" else "gauge"]["dataPoints"]
            assert "asInt" in point and "attributes" not in point
    assert "rqlite.raft.role" not in metrics
    assert metrics["quorlite_write_stage_duration_seconds"]["histogram"]["dataPoints"]


def test_collector_is_verified_unless_disabled(
    make_cluster: MakeCluster, quorlited: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    tls = tmp_path / "tls"
    make_certificates(quorlited, tls)
    with run_collector(tmp_path, tls) as collector:
        flags = [*collector.flags, "-otlp-metrics-interval=200ms"]
        flags += ["-otlp-cert", tls / "localhost.pem", "-otlp-key", tls / "localhost.key"]
        status = wait_for_status(make_cluster(1, flags=flags).start().leader(), "export_errors")
        assert "certificate" in status["last_error"] and status["exports"] == 0
        assert not collector.list_exports()

        wait_for_status(make_cluster(1, flags=[*flags, "-otlp-no-verify"]).start().leader(), "exports")


def test_shutdown_exports_once_more(make_cluster: MakeCluster, tmp_path: pathlib.Path) -> None:
    with run_collector(tmp_path) as collector:
        flags = [*collector.flags, "-otlp-insecure", "-otlp-metrics-interval=1h", "-stop-delay=0"]
        node = make_cluster(1, flags=flags).start().leader()
        for _ in range(3):
            node.query("SELECT 1")
        assert node.terminate() == 0
        [export] = collector.list_exports()
    queries = list_metrics(export)["rqlite.http.queries"]["sum"]
    assert queries["isMonotonic"] and queries["aggregationTemporality"] == "AGGREGATION_TEMPORALITY_CUMULATIVE"
    assert queries["dataPoints"][0]["asInt"] == "3"


def test_silent_collector_delays_a_shutdown_by_five_seconds(make_cluster: MakeCluster) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        flags = ["-otlp-endpoint", f"127.0.0.1:{silent.getsockname()[1]}", "-otlp-insecure", "-stop-delay=0"]
        node = make_cluster(1, flags=[*flags, "-otlp-metrics-interval=100ms"]).start().leader()
        node.execute("CREATE TABLE t(a)")
        started_at = time.monotonic()
        assert node.terminate() == 0
        # The export's own timeout is 10 seconds.
        assert time.monotonic() - started_at < 8
    assert "timed out exporting the final metrics" in node.log.read_text()
