"""The JDBC driver works with Spring Boot, Hibernate, Flyway, Liquibase, jOOQ and MyBatis, also while nodes fail, and
gives the same results as PostgreSQL. The commands on the Java page work as printed.
"""

import pytest

from harness.java import run_maven
from harness.tools import install_debian_packages

pytestmark = pytest.mark.java


def test_frameworks(quorlited):
    install_debian_packages({"pg_ctlcluster": "postgresql"})
    run_maven("verify", "-Pintegration,frameworks", QUORLITED=str(quorlited))
