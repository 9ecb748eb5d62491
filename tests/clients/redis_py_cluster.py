"""What programs in Python do with redis-py's RedisCluster: python3 redis_py_cluster.py PORT"""

import sys
import time

import redis
from redis.cluster import RedisCluster

port = int(sys.argv[1])
with redis.Redis(port=port, decode_responses=True) as one:
    if one.cluster("INFO")["cluster_slots_assigned"] == "0":
        one.execute_command("CLUSTER ADDSLOTSRANGE", 0, 16383)
    while one.cluster("INFO")["cluster_state"] != "ok":
        time.sleep(0.05)

for protocol in (2, 3):
    with RedisCluster(host="127.0.0.1", port=port, protocol=protocol, decode_responses=True) as cluster:
        cluster.flushall()
        assert cluster.set("a", 1) and cluster.get("a") == "1"
        assert cluster.mset_nonatomic({f"key:{number}": number for number in range(50)})
        assert cluster.mget_nonatomic([f"key:{number}" for number in range(50)]) == [str(number) for number in range(50)]
        assert cluster.dbsize(target_nodes=RedisCluster.PRIMARIES) == 51
        with cluster.pipeline() as pipe:
            assert pipe.incr("{a}1").incr("{a}1").execute() == [1, 2]
        try:
            cluster.execute_command("MGET", "a", "b", target_nodes=cluster.get_node("127.0.0.1", port))
            raise SystemExit("keys of two slots were read at once")
        except redis.RedisError as error:
            assert "slot" in str(error).lower(), error
print("2 passed, 0 failed, 0 skipped")
