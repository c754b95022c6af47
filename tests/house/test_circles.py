"""No circle of imports crosses a package. Imports in functions and for type checkers count, too."""

import ast

import pytest

from tests.house.checks import LAYERS, modules, package, statements


def imported(source, known):
    for node in statements(source):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            names = (f"{node.module}.{alias.name}" for alias in node.names)
            yield from (name if name in known else node.module for name in names)


def reachable(graph, start):
    found, new = set(), {start}
    while new := set().union(*(graph[name] for name in new)) - found:
        found |= new
    return found


def crossings(graph, home):
    """The imports that leave their ``home``, and are part of a circle."""
    reach = {name: reachable(graph, name) for name in graph}
    return sorted((a, b) for a in graph for b in graph[a] if home(a) != home(b) and a in reach[b])


def test_a_circle_through_two_packages_is_found():
    graph = {"a.x": {"a.y"}, "a.y": {"b.x"}, "b.x": {"a.x", "c.x"}, "c.x": {"c.y"}, "c.y": {"c.x"}}
    assert crossings(graph, package) == [("a.y", "b.x"), ("b.x", "a.x")]


@pytest.mark.slow
def test_no_circle_crosses_a_package():
    paths = {f"zyre.{name}".rstrip("."): path for name, path in modules().items()}
    graph = {name: set(imported(path.read_text("utf-8"), paths)) & paths.keys() for name, path in paths.items()}
    assert crossings(graph, lambda name: paths[name].parent) == []

    # The single modules of the lowest layer count as one package with ``support``: they are built on some of its
    # modules, and others raise their errors.
    tops = {name: top if LAYERS[top := package(name.partition(".")[2])] else "values" for name in paths}
    between = {top: set() for top in tops.values()}
    for name, others in graph.items():
        between[tops[name]].update(map(tops.get, others))
    assert crossings(between, lambda top: top) == [], "whole packages import each other"
