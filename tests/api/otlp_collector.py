"""An OTLP collector that prints each request as a line of JSON. It runs in the environment of the group `otlp`.

Usage: otlp_collector.py PORT [CERTIFICATES]. With a directory from `quorlited cert`, it requires mutual TLS.
"""

import json
import pathlib
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
from google.protobuf.json_format import MessageToDict
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2 as messages
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2_grpc as services


class Collector(services.MetricsServiceServicer):
    def Export(
        self, request: messages.ExportMetricsServiceRequest, context: grpc.ServicerContext
    ) -> messages.ExportMetricsServiceResponse:
        print(json.dumps({"headers": dict(context.invocation_metadata()), **MessageToDict(request)}), flush=True)
        return messages.ExportMetricsServiceResponse()


def main() -> None:
    server = grpc.server(ThreadPoolExecutor(1))
    services.add_MetricsServiceServicer_to_server(Collector(), server)
    address = f"127.0.0.1:{sys.argv[1]}"
    if len(sys.argv) == 2:
        server.add_insecure_port(address)
    else:
        key, certificate, ca = (
            pathlib.Path(sys.argv[2], name).read_bytes() for name in ("localhost.key", "localhost.pem", "ca.pem")
        )
        credentials = grpc.ssl_server_credentials([(key, certificate)], ca, require_client_auth=True)
        server.add_secure_port(address, credentials)
    server.start()
    print("ready", flush=True)
    server.wait_for_termination()


if __name__ == "__main__":
    main()
