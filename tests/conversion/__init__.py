"""Values as frames, and back."""
