/* Answers that differ from those of Redis; docs/use/SCRIPTS.md has the reasons. */
/* clang-format off */
CASE("return loadstring('x x')", "true|nil|[string \"x x\"]:1: syntax error near 'x'")
CASE("return loadstring('return 1 +')", "true|nil|[string \"return 1 +\"]:1: unexpected symbol near <eof>")
CASE("return loadstring('x x', '=name')", "true|nil|name:1: syntax error near 'x'")
CASE("return loadstring('x x', '@file')", "true|nil|file:1: syntax error near 'x'")
CASE("return load(function() return {} end)", "true|nil|reader function must return a string")
CASE("return string.char(256)", "false|user_script:1: bad argument #1 to 'char' (value out of range)")
