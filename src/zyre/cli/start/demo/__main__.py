"""``python -m zyre.cli.start.demo NAME PORT`` is one of the demo's four processes."""

from zyre.cli.start.demo.node import main

main()
