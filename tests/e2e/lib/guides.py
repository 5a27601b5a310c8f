"""Checks the links between installed Markdown pages."""
import re


def anchors(page):
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken_links(folder):
    """The relative links in the pages below `folder` that lead to no file there, or to no heading."""
    assert (folder / "README.md").is_file()
    broken = []
    for page in sorted(folder.rglob("*.md")):
        for link in re.findall(r"\]\(([^):\s]+)\)", page.read_text()):
            name, _, anchor = link.partition("#")
            target = (page.parent / name).resolve() if name else page.resolve()
            is_there = target.is_relative_to(folder.resolve()) and target.is_file()
            if not is_there or anchor and anchor not in anchors(target):
                broken.append(f"{page.relative_to(folder)}: {link}")
    return broken
