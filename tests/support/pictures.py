"""matplotlib for tests that draw plots. Without it, these tests are skipped."""

import io
import warnings

import pytest


@pytest.fixture(scope="module")
def matplotlib():
    """Draw a plot before a test counts descriptors: matplotlib opens its fonts then, and keeps them open."""
    pytest.importorskip("matplotlib", reason="pictures are an extra")
    from zyre.sim.reports.plots import require_pictures

    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # ignore warnings of matplotlib
        for kind in ("svg", "png"):
            figure = require_pictures().figure.Figure(layout="constrained")
            axes = figure.subplots()
            axes.text(0, 0, "text", fontweight="bold")
            axes.set(title="title", xlabel="label")
            figure.savefig(io.BytesIO(), format=kind)
