/* DEBUG DIVERGE: changes a string on this node alone, for the audit to find. */
#include "bulkhead/resp/writer.h"
#include "bulkhead/store/replicated.h"
#include "exec/exec-local.h"
#include "exec/exec.h"

void run_debug_diverge(struct exec *x)
{
	struct shard *sh = x->sh;
	struct key k;
	if (x->argc > 4) {
		exec_error(x, ERR_SYNTAX);
		return;
	}
	exec_key(x, 2, &k);
	struct entry *e = keyspace_find(sh, x->db, &k);
	const struct vector *seen = replicated_vector(sh, k.partition);
	if (seen->count == 0) {
		exec_error(x, "ERR the key's partition has no replicated writes");
		return;
	}
	if (e != NULL && entry_type(e) != TYPE_STRING) {
		exec_error(x, ERR_WRONGTYPE);
		return;
	}
	if (x->argc == 4 && !exec_may_store(x, (uint64_t)k.len + x->argv[3].len, 1))
		return;
	/* Under a fixed stamp nothing is sent to peers. A new key takes a dot that they have. */
	sh->tx.fixed_stamp = e != NULL ? e->stamp : seen->span[0].last;
	if (x->argc == 4)
		(void)mut_string_set(sh, x->db, &k, e, x->argv[3].ptr, x->argv[3].len, TTL_KEEP);
	else if (e != NULL)
		mut_key_remove(sh, x->db, &k, e, REMOVE_DELETED);
	sh->tx.fixed_stamp = 0;
	resp_write_ok(x->reply);
}
