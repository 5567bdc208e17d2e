// Redis OM, LangChain.js and LangGraph's store, for vitest, against the server at $BULKHEAD_URL.
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { FluentRedisVectorStore, Num, RedisVectorStore, Tag } from "@langchain/redis";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";

const url = new URL(process.env.BULKHEAD_URL).href;
const redisClient = createClient({ url });

beforeAll(() => redisClient.connect());
afterAll(() => redisClient.quit());

// Texts with similar letters are near each other.
const embed = (text) => [..."abcdefghijklmnopqrstuvwxyz"].map((letter) => text.split(letter).length - 1);
const embeddings = { embedQuery: async (text) => embed(text), embedDocuments: async (texts) => texts.map(embed) };
const documents = [
  { pageContent: "banana bread", metadata: { kind: "food", price: 3 } },
  { pageContent: "cheese pie", metadata: { kind: "food", price: 8 } },
  { pageContent: "bandana", metadata: { kind: "clothes", price: 5 } },
];
const contents = (found) => found.map((document) => document.pageContent);

test.each(["HASH", "JSON"])("Redis OM on %s", async (dataStructure) => {
  const fields = {
    artist: { type: "string" }, title: { type: "text" }, year: { type: "number", sortable: true }, genres: { type: "string[]" },
    live: { type: "boolean" }, bought: { type: "date" }, studio: { type: "point" },
  };
  const albums = new Repository(new Schema(`album${dataStructure}`, fields, { dataStructure }), redisClient);
  const years = async (search) => (await search.sortAscending("year").return.all()).map((album) => album.year);
  const where = (field) => albums.search().where(field);
  await albums.createIndex();
  await albums.save("a", {
    artist: "Salt & Pepper", title: "Running Rivers", year: 1984, genres: ["rock", "hip-hop"], live: true,
    bought: new Date("2020-01-01"), studio: { longitude: 13.4, latitude: 52.5 },
  });
  await albums.save("b", {
    artist: "Quartet", title: "Quiet River", year: 2001, genres: ["jazz"], live: false,
    bought: new Date("2024-01-01"), studio: { longitude: -74, latitude: 40.7 },
  });
  expect(await years(where("artist").equals("Salt & Pepper"))).toEqual([1984]);
  expect(await years(where("title").matches("river"))).toEqual([1984, 2001]);
  expect(await years(where("title").matchesExactly("quiet river"))).toEqual([2001]);
  expect(await years(where("title").matches("quiat", { fuzzyMatching: true }))).toEqual([2001]);
  expect(await years(where("genres").does.not.contain("hip-hop"))).toEqual([2001]);
  expect(await years(where("live").true().or("year").greaterThan(2000))).toEqual([1984, 2001]);
  expect(await years(where("live").false().and("bought").after("2022-01-01"))).toEqual([2001]);
  expect(await years(where("studio").inRadius((circle) => circle.origin(13, 52).radius(100).kilometers))).toEqual([1984]);
  expect(await albums.search().return.maxId("year")).toBe("b");
  await albums.remove("a");
  expect(await albums.search().return.count()).toBe(1);
  await albums.dropIndex();
});

test("LangChain's vector store", async () => {
  const store = await RedisVectorStore.fromDocuments(documents, embeddings, { redisClient, indexName: "plain" });
  expect(contents(await store.similaritySearch("banana", 2))).toEqual(["bandana", "banana bread"]);
  await store.addDocuments([{ pageContent: "banana", metadata: {} }]);
  const [[nearest, distance]] = await store.similaritySearchWithScore("banana", 1);
  expect([nearest.pageContent, distance]).toEqual(["banana", expect.closeTo(0)]);
  await store.delete({ deleteAll: true });
  expect(await redisClient.keys("doc:plain:*")).toEqual([]);
});

test("LangChain's vector store with filters", async () => {
  const customSchema = [{ name: "kind", type: "tag" }, { name: "price", type: "numeric" }];
  const store = await FluentRedisVectorStore.fromDocuments(documents, embeddings, { redisClient, indexName: "fluent", customSchema });
  expect(contents(await store.similaritySearch("banana", 3, Tag("kind").eq("food")))).toEqual(["banana bread", "cheese pie"]);
  expect(contents(await store.similaritySearch("banana", 3, Tag("kind").eq("food").and(Num("price").gt(3))))).toEqual(["cheese pie"]);
});

test("LangGraph's store", async () => {
  const store = await RedisStore.fromConnString(url, { index: { dims: 26, embed: embeddings, fields: ["text"] } });
  for (const { pageContent, metadata } of documents)
    await store.put(["shop", metadata.kind], `item-${metadata.price}`, { text: pageContent });
  expect((await store.get(["shop", "food"], "item-8")).value).toEqual({ text: "cheese pie" });
  expect(await store.search(["shop"], { query: "cheese", limit: 1 })).toMatchObject([{ key: "item-8" }]);
  await store.delete(["shop", "food"], "item-8");
  expect(await store.search(["shop", "food"])).toMatchObject([{ key: "item-3" }]);
  await store.close();
});
