"""Parts that commands under several headings use: options, input, output, waiting and exit codes."""
