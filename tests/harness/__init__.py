"""Support code for the system tests: clusters, load, fault injection and external tools.

The release scripts also use `cluster`, `loadgen` and `tools`, through the link scripts/harness. They run without a
virtual environment, so these three modules import only the standard library.
"""
