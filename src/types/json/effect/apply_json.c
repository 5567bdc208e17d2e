/* Applies effects to documents and their metadata. */
#include "apply-local.h"
#include "bulkhead/json/parse.h"
#include "bulkhead/store/replicated.h"
#include "types/json/store/records.h"

static bool change_records(struct json_key *k, const struct json_change *c)
{
	if (c->operation == JSON_OP_PUT && c->member.len > 0)
		mut_json_put(k, c->member, c->range.first, c->value);
	else if (c->operation == JSON_OP_ERASE)
		mut_json_erase(k, c->member, c->value);
	else
		return false;
	return true;
}

static bool change_document(struct json_key *k, const struct json_change *c)
{
	const struct json_value text = json_text(c->value.ptr, c->value.len);
	const unsigned depth = json_location_depth(c->member);
	const unsigned depth_max = db_holds_data(k->db) ? JSON_DEPTH_MAX : JSON_STORED_DEPTH_MAX;
	if (depth > depth_max)
		return false;
	switch (c->operation) {
	case JSON_OP_SET:
		return json_is_canonical(text, depth_max - depth) &&
		       mut_json_set(k, c->member, text);
	case JSON_OP_INCREMENT:
		return json_is_canonical(text, 1) &&
		       mut_json_increment(k, c->member, json_increment_number(c, 1));
	case JSON_OP_INSERT:
		return json_is_canonical(text, depth_max - depth) &&
		       json_count(text) == c->range.count &&
		       mut_json_insert(k, c->member, c->range.first, text);
	case JSON_OP_REMOVE:
		return mut_json_remove(k, c->member, c->range);
	default:
		return false;
	}
}

bool apply_json(struct shard *sh, const struct effect *e, const struct key *k, struct entry *old)
{
	const bool is_metadata = e->db == hidden_db(visible_db(e->db), HIDDEN_META + TYPE_JSON);
	const struct json_change change = json_change_of(e);
	struct json_key key = { sh, e->db, k, old };
	if (old != NULL && json_is_records(old) != is_metadata)
		return false;
	return (is_metadata ? change_records(&key, &change) : change_document(&key, &change)) &&
	       apply_stamp(sh, key.entry, e);
}
