"""Large clusters: every node knows all peers, but keeps connections only to a few. ``overlay`` has the outline."""
