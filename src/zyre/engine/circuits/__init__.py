"""The sockets of circuits; ``core.circuits.effects`` describes what they do."""
