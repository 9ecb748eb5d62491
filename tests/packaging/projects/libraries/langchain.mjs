// LangChain's cache and chat history work. Its vector store needs FT.* commands.
import assert from "node:assert/strict";
import { FakeEmbeddings, FakeListChatModel } from "@langchain/core/utils/testing";
import { RedisCache, RedisChatMessageHistory, RedisVectorStore } from "@langchain/redis";
import { createClient } from "redis";
import { url } from "./server.mjs";

const client = await createClient({ url }).connect();

const model = new FakeListChatModel({ responses: ["first", "second", "third"], cache: new RedisCache(client) });
const ask = async (prompt) => (await model.invoke(prompt)).content;
assert.deepEqual([await ask("one"), await ask("two"), await ask("one")], ["first", "second", "first"]);

const history = () => new RedisChatMessageHistory({ sessionId: "chat", sessionTTL: 3600, client });
await history().addUserMessage("ping");
await history().addAIMessage("pong");
assert.deepEqual(
  (await history().getMessages()).map(({ content }) => content),
  ["ping", "pong"],
);

const vectors = new RedisVectorStore(new FakeEmbeddings(), { redisClient: client, indexName: "pages" });
await assert.rejects(vectors.addDocuments([{ pageContent: "tea", metadata: {} }]), /FT\.INFO/);
await assert.rejects(vectors.similaritySearch("tea"), /unknown command 'FT\.SEARCH'/);
await client.quit();
