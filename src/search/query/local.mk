# The query parser.
