#include "multi/bounded.h"

#include "bulkhead/command/arg.h"

static bool has_get_option(uint32_t argc, const struct arg *argv)
{
	for (uint32_t i = 3; i < argc; i++) {
		if (arg_is(&argv[i], "get"))
			return true;
	}
	return false;
}

bool bounded_by_arguments(const struct command *cmd, uint32_t argc, const struct arg *argv)
{
	switch (cmd->id) {
	case COMMAND_append:
	case COMMAND_decr:
	case COMMAND_decrby:
	case COMMAND_del:
	case COMMAND_expire:
	case COMMAND_expireat:
	case COMMAND_hdel:
	case COMMAND_hincrby:
	case COMMAND_hincrbyfloat:
	case COMMAND_hmset:
	case COMMAND_hset:
	case COMMAND_hsetnx:
	case COMMAND_incr:
	case COMMAND_incrby:
	case COMMAND_incrbyfloat:
	case COMMAND_lpush:
	case COMMAND_lpushx:
	case COMMAND_lrem:
	case COMMAND_lset:
	case COMMAND_ltrim:
	case COMMAND_mset:
	case COMMAND_persist:
	case COMMAND_pexpire:
	case COMMAND_pexpireat:
	case COMMAND_pfadd:
	case COMMAND_psetex:
	case COMMAND_rpush:
	case COMMAND_rpushx:
	case COMMAND_sadd:
	case COMMAND_setex:
	case COMMAND_setnx:
	case COMMAND_srem:
	case COMMAND_unlink:
	case COMMAND_xack:
	case COMMAND_xadd:
	case COMMAND_xdel:
	case COMMAND_xtrim:
	case COMMAND_zadd:
	case COMMAND_zincrby:
	case COMMAND_zrem:
	case COMMAND_zremrangebylex:
	case COMMAND_zremrangebyrank:
	case COMMAND_zremrangebyscore:
		return true;
	case COMMAND_set:
		return !has_get_option(argc, argv);
	default:
		return !(cmd->flags & CMD_WRITE);
	}
}
