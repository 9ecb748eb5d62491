"""What programs in Python do with redis-py: python3 redis_py.py PORT"""

import asyncio
import sys
import traceback

import redis
import redis.asyncio

URL = f"redis://:secret@127.0.0.1:{sys.argv[1]}"


def values(client):
    assert client.set("greeting", "grüezi", ex=60)
    assert client.get("greeting") == "grüezi"
    assert 0 < client.ttl("greeting") <= 60
    assert client.set("greeting", "x", nx=True) is None
    assert client.incr("views") == 1
    assert client.hset("user", mapping={"name": "Ada", "visits": 2}) == 2
    assert client.hgetall("user") == {"name": "Ada", "visits": "2"}
    assert client.zadd("board", {"ada": 3, "bob": 5.5}) == 2
    assert [(name, float(score)) for name, score in client.zrange("board", 0, -1, desc=True, withscores=True)] == [("bob", 5.5), ("ada", 3.0)]
    assert client.sadd("tags", "a", "b") == 2 and client.smembers("tags") == {"a", "b"}
    client.mset({f"scan:{number}": number for number in range(300)})
    assert len(set(client.scan_iter("scan:*", count=50))) == 300
    assert client.info("server")["redis_version"].startswith("7.4")


def bytes_as_they_are(client):
    raw = redis.Redis.from_url(URL)
    every = bytes(range(256))
    assert raw.set("bytes", every) and raw.get("bytes") == every
    raw.close()


def errors(client):
    client.set("text", "x")
    for wrong, kind in ((lambda: client.lpush("text", "y"), redis.ResponseError), (redis.Redis.from_url(URL.replace("secret", "wrong")).ping, redis.AuthenticationError)):
        try:
            wrong()
        except kind:
            continue
        raise AssertionError("no error")


def transactions(client):
    client.set("stock", 5)

    def buy(pipe):
        left = int(pipe.get("stock"))
        pipe.multi()
        pipe.set("stock", left - 1)

    assert client.transaction(buy, "stock") == [True]
    with client.pipeline() as pipe:
        pipe.watch("stock")
        client.incr("stock")
        pipe.multi()
        pipe.set("stock", 0)
        try:
            pipe.execute()
        except redis.WatchError:
            assert client.get("stock") == "5"
        else:
            raise AssertionError("the change was missed")


def locks_and_scripts(client):
    with client.lock("lock", timeout=60):
        assert not client.lock("lock", blocking=False).acquire()
    assert client.exists("lock") == 0
    double = client.register_script("return redis.call('INCRBY', KEYS[1], ARGV[1] * 2)")
    assert [double(keys=["doubled"], args=[4]), double(keys=["doubled"], args=[1])] == [8, 10]


def streams_and_queues(client):
    client.xgroup_create("jobs", "workers", id="0", mkstream=True)
    number = client.xadd("jobs", {"task": "mail"})
    # RESP3 has streams as a map of pages, RESP2 as pairs.
    replies = client.xreadgroup("workers", "one", {"jobs": ">"}, count=10, block=60_000)
    assert number in str(replies) and "mail" in str(replies)
    assert client.xack("jobs", "workers", number) == 1
    client.rpush("queue", "a")
    assert list(client.blpop(["queue"], timeout=60)) == ["queue", "a"]


def channels(client):
    with client.pubsub() as listener:
        listener.subscribe("news")
        assert listener.get_message(timeout=60)["type"] == "subscribe"
        assert client.publish("news", "hello") == 1
        assert listener.get_message(timeout=60)["data"] == "hello"


def asynchronous(client):
    async def many():
        async with redis.asyncio.Redis.from_url(URL, decode_responses=True) as other:
            await asyncio.gather(*(other.incr("async") for _ in range(100)))
            async with other.pipeline(transaction=True) as pipe:
                return await pipe.get("async").delete("async").execute()

    assert asyncio.run(many()) == ["100", 1]


parts = (values, bytes_as_they_are, errors, transactions, locks_and_scripts, streams_and_queues, channels, asynchronous)
failed = 0
for protocol in (2, 3):
    with redis.Redis.from_url(URL, protocol=protocol, decode_responses=True) as connected:
        for part in parts:
            connected.flushall()
            try:
                part(connected)
            except Exception:
                failed += 1
                print(f"FAIL RESP{protocol}: {part.__name__}\n{traceback.format_exc()}")
print(f"{2 * len(parts) - failed} passed, {failed} failed, 0 skipped")
sys.exit(1 if failed else 0)
