# schema: index definitions, for every program. It needs neither libstemmer nor utf8proc.
