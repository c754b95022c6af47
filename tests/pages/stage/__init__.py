"""Vote, talk and game on a TV."""
