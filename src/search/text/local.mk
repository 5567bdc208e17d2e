# The full-text index.
