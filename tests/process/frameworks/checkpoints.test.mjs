// LangGraph's validation of checkpoint savers, for vitest, against the server at $BULKHEAD_URL.
import { RedisSaver } from "@langchain/langgraph-checkpoint-redis";
import { validate } from "@langchain/langgraph-checkpoint-validation";
import { createClient } from "redis";

const url = new URL(process.env.BULKHEAD_URL).href;
const client = createClient({ url });

validate({
  checkpointerName: "@langchain/langgraph-checkpoint-redis",
  beforeAllTimeout: 60000,
  beforeAll: () => client.connect(),
  afterAll: () => client.quit(),
  async createCheckpointer() {
    await client.flushAll();
    return RedisSaver.fromUrl(url);
  },
  destroyCheckpointer: (saver) => saver.end(),
});
