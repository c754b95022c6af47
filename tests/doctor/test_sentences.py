"""The severity of findings, which decides the exit code of a health check."""

from zyre.doctor.sentences import finding_of


def test_a_node_that_is_alone_in_a_container_is_healthy():
    assert finding_of("inside-nat", (), "", gateway="172.17.0.1", address="ADDRESS").severity == "note"
