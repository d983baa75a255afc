"""Lists the public Rust API from the pages that `cargo doc` has written, one item on each line.

Usage: python3 .ci/api.py DIRECTORY_OF_THE_PAGES

It reads only the anchors of those pages. Outside links depend on them, so they are stable, unlike rustdoc's JSON.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path

CRATES = ["", "_sim", "_linear", "_logs", "_checker", "_models", "_scenarios", "_reports", "_live"]
MEMBER = re.compile(r'id="(?:structfield|variant|method|tymethod|associatedconstant|associatedtype)\.([\w.]+)')
# The members after these headings belong to traits.
END_OF_OWN_MEMBERS = re.compile(r'id="(?:[\w-]+-implementations|deref-methods|implementors|foreign-impls)')


def members(page: Path) -> set[str]:
    own = END_OF_OWN_MEMBERS.split(page.read_text(encoding="utf-8"))[0]
    return {name.replace(".field.", "::") for name in MEMBER.findall(own) if not name.endswith(".fields")}


def items(crate: Path) -> Iterator[str]:
    # Pages of items that no longer exist stay in the directory, but not in this index.
    index = (crate / "all.html").read_text(encoding="utf-8")
    pages = re.findall(r'<li><a href="([\w/]+\.\w+\.html)">([\w:]+)</a>', index)
    if not pages:
        sys.exit(f"{crate}/all.html lists no item")
    for link, name in pages:
        yield f"{crate.name}::{name}"
        yield from (f"{crate.name}::{name}::{member}" for member in members(crate / link))


def reexports(module: Path, path: str) -> Iterator[str]:
    index = (module / "index.html").read_text(encoding="utf-8")
    yield from (f"{path}::{name}" for name in re.findall(r'id="reexport\.(\w+)"', index))
    for child in re.findall(r'<dt><a class="mod" href="(\w+)/index\.html"', index):
        yield from reexports(module / child, f"{path}::{child}")


def main() -> None:
    for suffix in CRATES:
        crate = Path(sys.argv[1]) / f"fencepost{suffix}"
        print("\n".join(sorted({*items(crate), *reexports(crate, crate.name)})))


if __name__ == "__main__":
    main()
