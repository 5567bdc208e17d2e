/* Commands of Redis 8.8, its bundled modules and Valkey 9.1 that Bulkhead lacks. Configurations
 * name them in ACL rules and in rename-command. Any other unknown name is a mistake, and may leave
 * a command open that was meant to be denied. */
#include <string.h>
#include <strings.h>

#include "bulkhead/command/table.h"

static const char names[] =
	"arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen "
	"armget armset arnext arop arring arscan arseek arset client|import-source "
	"cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations "
	"cluster|migrateslots cluster|migration cluster|slot-stats cluster|syncslots clusterscan "
	"commandlog commandlog|get commandlog|help commandlog|len commandlog|reset hotkeys "
	"hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop script|show sentinel "
	"sflush trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember "
	"vrange vrem vsetattr vsim @array @tdigest @timeseries ";

/* Any command that begins with one of these. */
static const char module_prefixes[] = "bf. cf. cms. ft. json. tdigest. topk. ts. ";

static bool has_word(const char *list, const char *name, size_t len)
{
	for (const char *word = list; *word; word = strchr(word, ' ') + 1) {
		if (strcspn(word, " ") == len && strncasecmp(word, name, len) == 0)
			return true;
	}
	return false;
}

bool command_is_absent(const char *name, size_t len)
{
	const char *dot = memchr(name, '.', len);

	if (dot)
		return has_word(module_prefixes, name, (size_t)(dot + 1 - name));
	return has_word(names, name, len);
}
