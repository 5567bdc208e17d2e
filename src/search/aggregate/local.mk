# FT.AGGREGATE and its expressions.
