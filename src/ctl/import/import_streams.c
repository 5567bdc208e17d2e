/* Stream commands of Redis 8 that the server lacks. Their effect depends on the state of the
 * consumer groups, so they are replayed by a script made of Redis 7's commands (ADR 46). */
#include "import/import-local.h"

#include <string.h>
#include <strings.h>

#include "bulkhead/resp/writer.h"

/* KEYS[1] is the stream; ARGV is the whole command. */
static const char script[] =
	"local key, name, at = KEYS[1], ARGV[1]:upper(), 3\n"
	"local function call(command, ...) return redis.call(command, key, ...) end\n"
	"local function take() at = at + 1 return ARGV[at - 1] end\n"
	"local group = (name == 'XACKDEL' or name == 'XNACK') and take()\n"
	"local o, ids = {}, {}\n"
	"while ARGV[at] and not o.id do\n"
	"  local word = take():upper()\n"
	"  if word == 'MAXLEN' or word == 'MINID' then\n"
	"    o.strategy, o.bound = word, take()\n"
	"    if o.bound == '=' or o.bound == '~' then o.bound = take() end\n"
	"  elseif word == 'IDS' then\n"
	"    for i = 1, tonumber(take()) do ids[i] = take():gsub('^%d+$', '%0-0') end\n"
	"  elseif word == 'IDMP' then at = at + 2\n"
	"  elseif word == 'IDMPAUTO' or word == 'LIMIT' or word == 'RETRYCOUNT' then\n"
	"    o[word] = take()\n"
	"  elseif word:find('^%u') then o[word] = true\n"
	"  else o.id = word end\n"
	"end\n"
	"if o.id == '*' then return end\n" /* a duplicate, which IDMP has rejected */
	"if o.id then call('XADD', o.id, unpack(ARGV, at)) end\n"
	"if call('EXISTS') == 0 then return end\n"

	"local groups = (o.ACKED or o.DELREF) and redis.call('XINFO', 'GROUPS', key) or {}\n"
	"local function is_unread(id)\n"
	"  for _, g in ipairs(groups) do\n"
	"    if #call('XRANGE', id, g[8], 'COUNT', 1) == 0 then return true end\n"
	"  end\n"
	"end\n"
	"local function release(id)\n" /* returns whether the entry may be deleted */
	"  for _, g in ipairs(groups) do\n"
	"    if o.DELREF then call('XACK', g[2], id)\n"
	"    elseif #call('XPENDING', g[2], id, id, 1) > 0 then return false end\n"
	"  end\n"
	"  return o.DELREF or not is_unread(id)\n"
	"end\n"

	"for _, id in ipairs(ids) do\n"
	"  if name == 'XNACK' then\n"
	"    local old, count = call('XPENDING', group, id, id, 1)[1], o.RETRYCOUNT\n"
	"    if not count and o.FATAL then count = '9223372036854775807' end\n"
	"    if not count and not old then count = 0 end\n"
	"    if not count and o.SILENT and old[4] < 2^53 then\n"
	"      count = math.max(old[4] - 1, 0)\n"
	"    end\n"
	"    if old or o.FORCE then\n"
	"      call('XCLAIM', group, '', 0, id, 'TIME', 0, 'FORCE', 'JUSTID',\n"
	"           'RETRYCOUNT', count or -1)\n"
	"    end\n"
	"  elseif (not group or call('XACK', group, id) == 1) and release(id) then\n"
	"    call('XDEL', id)\n"
	"  end\n"
	"end\n"

	"if not o.strategy then return end\n"
	"if #groups == 0 then return call('XTRIM', o.strategy, o.bound) end\n"
	"local from, has_kept = '-', false\n"
	"local last = o.strategy == 'MINID' and o.bound:gsub('^%d+$', '%0-0')\n"
	"if last == '0-0' then return end\n"
	"while last or call('XLEN') > tonumber(o.bound) do\n"
	"  local entry = call('XRANGE', from, last and '(' .. last or '+', 'COUNT', 1)[1]\n"
	"  if not entry or (o.ACKED and is_unread(entry[1])) then return end\n"
	"  if not release(entry[1]) then has_kept = true\n"
	"  elseif has_kept then call('XDEL', entry[1])\n"
	"  else call('XTRIM', 'MAXLEN', call('XLEN') - 1) end\n"
	"  from = '(' .. entry[1]\n"
	"end\n";

static bool is_one_of(const struct import_request *c, unsigned i, const char *const *words)
{
	while (*words && !import_is_arg(c, i, *words))
		words++;
	return *words != NULL;
}

/* Looks at the options of XADD or XTRIM, which precede the id and the fields. */
static bool has_newer_option(const struct import_request *c)
{
	static const char *const newer[] = {
		"KEEPREF", "DELREF", "ACKED", "IDMP", "IDMPAUTO", NULL
	};
	static const char *const with_value[] = { "MAXLEN", "MINID", "LIMIT", NULL };
	static const char *const signs[] = { "=", "~", NULL };

	for (unsigned i = 2;; i++) {
		if (is_one_of(c, i, with_value))
			i += 1u + is_one_of(c, i + 1, signs);
		else if (!import_is_arg(c, i, "NOMKSTREAM"))
			return is_one_of(c, i, newer);
	}
}

bool import_streams_needs_script(const struct import_request *c)
{
	static const char *const newer[] = { "XDELEX", "XACKDEL", "XNACK", NULL };
	static const char *const extended[] = { "XADD", "XTRIM", NULL };

	return c->argc > 2 &&
	       (is_one_of(c, 0, newer) || (is_one_of(c, 0, extended) && has_newer_option(c)));
}

bool import_streams_is_dropped(const struct import_request *c)
{
	static const char *const idempotency[] = { "XCFGSET", "XIDMPRECORD", NULL };

	return is_one_of(c, 0, idempotency);
}

void import_streams_put_script(struct client *server, const struct import_request *c)
{
	const char *args = memchr(c->bytes, '$', c->len);

	resp_write_array_head(&server->out, 4 + c->argc);
	resp_write_bulk_str(&server->out, "EVAL");
	resp_write_bulk(&server->out, script, sizeof(script) - 1);
	resp_write_bulk_int(&server->out, 1);
	resp_write_bulk(&server->out, c->bytes + c->arg[1].at, c->arg[1].len);
	client_put(server, args, (size_t)(c->bytes + c->len - args));
}
