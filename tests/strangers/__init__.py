"""The rule that strangers exchange messages, and that everything else is only for paired computers."""
