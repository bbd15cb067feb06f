"""Shared code of the scripts that plot JSON results: command line, matplotlib setup and axis style."""
import json
import pathlib
import sys

# Readable on both light and dark backgrounds.
TEXT, GRID = "#6e7781", "#8b949e"


def main(description, schema, draw, words_max=0):
    """Runs a plot script. `draw(pyplot, run, *words)` returns the figure or an error; `words` follow the two file arguments."""
    name = pathlib.Path(sys.argv[0]).name
    arguments = sys.argv[1:]
    if not 2 <= len(arguments) <= 2 + words_max or arguments[0].startswith("-"):
        print(description.strip(), file=sys.stderr)
        return 0 if {"--help", "-h"} & set(arguments) else 2
    try:
        import matplotlib
    except ImportError:
        print(f"{name}: needs matplotlib: scripts/setup --plots", file=sys.stderr)
        return 1
    matplotlib.use("Agg")
    # A fixed salt makes the SVG output reproducible.
    matplotlib.rcParams["svg.hashsalt"] = name
    from matplotlib import pyplot

    with open(arguments[0]) as file:
        run = json.load(file)
    if run.get("schema") != schema:
        print(f"{name}: unsupported schema {run.get('schema')}", file=sys.stderr)
        return 1
    figure = draw(pyplot, run, *arguments[2:])
    if isinstance(figure, str):
        print(f"{name}: {figure}", file=sys.stderr)
        return 1
    more = {"metadata": {"Date": None}} if arguments[1].endswith(".svg") else {}
    figure.savefig(arguments[1], dpi=110, **more)
    return 0


def quiet(axes):
    """Applies the documentation style: no frame, a light grid and gray text."""
    for side in ("top", "right", "left", "bottom"):
        axes.spines[side].set_visible(False)
    axes.grid(color=GRID, alpha=0.25, linewidth=0.8)
    axes.tick_params(colors=TEXT, length=0, labelsize=10)
    axes.xaxis.label.set_color(TEXT)
    axes.yaxis.label.set_color(TEXT)
    axes.minorticks_off()


def titles(figure, title, subtitle):
    """Adds a bold title and a smaller subtitle at the top left."""
    height = figure.get_figheight()
    figure.text(0.015, 1 - 0.12 / height, title, fontsize=13, fontweight="bold", color=TEXT, va="top")
    figure.text(0.015, 1 - 0.40 / height, subtitle, fontsize=10, color=TEXT, va="top")


def label_ends(axes, ends, min_spacing=0.055):
    """Labels lines at their right ends, without overlap, instead of a legend. `ends` holds (name, y, color) tuples."""
    to_axes = axes.transData + axes.transAxes.inverted()
    heights = sorted(((to_axes.transform((axes.get_xlim()[1], y))[1], name, color) for name, y, color in ends))
    taken = -1.0
    for height, name, color in heights:
        taken = max(height, taken + min_spacing)
        axes.text(
            1.012, taken, name, transform=axes.transAxes, color=color, fontsize=10.5, fontweight="bold", va="center"
        )
