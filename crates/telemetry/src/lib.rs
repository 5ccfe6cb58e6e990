//! Reports the metrics of a node to tools other than Prometheus.
