"""Figures and the table they end in."""
import os
import statistics
import textwrap


class Series:
    """Samples of one quantity, in one unit: shown as their median and min..max."""

    def __init__(self, samples):
        self.samples = list(samples)
        assert self.samples, "a figure without a sample"

    @property
    def median(self):
        return statistics.median(self.samples)

    def percentile(self, percent):
        """The nearest rank: a value that was measured."""
        ordered = sorted(self.samples)
        return ordered[min(len(ordered) - 1, max(0, -(-len(ordered) * percent // 100) - 1))]

    def __str__(self):
        if len(self.samples) == 1:
            return _figure(self.samples[0])
        return f"{_figure(self.median)} [{_figure(min(self.samples))}..{_figure(max(self.samples))}] n={len(self.samples)}"


class Fault(str):
    """Why a peer has no figure."""


class Row:
    """One line of the table. `ours` and `peer` are Series (peer: None where there is none, or a Fault); `value`
    is what the ratio is of, the median unless a percentile was asked for. Where samples are `paired`,
    the nth of both taken in the same moment, the ratio is the median of the pairs' ratios."""

    def __init__(self, what, unit, ours, peer, peer_name, target, percent=None, paired=False):
        assert isinstance(ours, Series)
        self.what, self.unit, self.ours = what, unit, ours
        self.peer, self.fault = (None, peer) if isinstance(peer, Fault) else (peer, None)
        self.peer_name, self.target, self.percent, self.paired = peer_name, target, percent, paired
        self.load = os.getloadavg()[0]

    def _value(self, series):
        return series.percentile(self.percent) if self.percent else series.median

    def _side(self, series):
        if series is None:
            return "-"
        if self.percent:
            return f"p{self.percent} {_figure(self._value(series))}; {series}"
        return str(series)

    def _ratio(self):
        if self.peer is None or self._value(self.peer) == 0:
            return None
        if self.paired:
            return statistics.median(a / b for a, b in zip(self.ours.samples, self.peer.samples))
        return self._value(self.ours) / self._value(self.peer)

    def record(self):
        """The row for JSON, with every sample."""
        def side(series):
            return series and {"value": self._value(series), "samples": series.samples}
        return {"what": self.what, "unit": self.unit, "percentile": self.percent, "ours": side(self.ours),
                "peer_name": self.peer_name, "peer": side(self.peer), "ratio": self._ratio(),
                "peer_fault": self.fault, "target": self.target, "load": self.load}

    def cells(self):
        ratio = "-" if self._ratio() is None else f"{_figure(self._ratio())} ×"
        peer = "-" if self.peer is None else f"{self.peer_name} {self._side(self.peer)}"
        if self.fault:
            peer = f"{self.peer_name} failed: {textwrap.shorten(self.fault, 90, placeholder=' …').replace('|', '/')}"
        return [f"{self.what}, {self.unit}", self._side(self.ours), peer, ratio, self.target, f"{self.load:.1f}"]


def _figure(x):
    """Three digits that matter: 0.0123, 1.23, 12.3, 123, 45678."""
    if x == 0:
        return "0"
    digits = 0
    while digits < 4 and abs(x) * 10 ** digits < 99.95:
        digits += 1
    return f"{x:.{digits}f}"


def render(rows):
    return markdown([["what", "ours", "peer", "ratio", "target", "load"]] + [row.cells() for row in rows])


def markdown(lines):
    """A Markdown table, its columns aligned. The first line is its head."""
    widths = [max(len(line[i]) for line in lines) for i in range(len(lines[0]))]
    lines.insert(1, ["-" * w for w in widths])
    return "\n".join("| " + " | ".join(c.ljust(w) for c, w in zip(line, widths)) + " |" for line in lines)
