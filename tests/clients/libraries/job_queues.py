"""What programs in Python do with queues of jobs: python3 job_queues.py PORT"""

import sys
import traceback

from celery import Celery, chain, chord
from celery.contrib.testing.worker import start_worker
from redis import Redis
from redis.client import PubSub
from rq import Queue, SimpleWorker
from rq.registry import FailedJobRegistry

URL = f"redis://127.0.0.1:{sys.argv[1]}"
app = Celery("jobs", broker=f"{URL}/0", backend=f"{URL}/1")


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=2)
def second_time(self):
    if self.request.retries == 0:
        raise self.retry(countdown=0)
    return self.request.retries


def celery():
    with start_worker(app, pool="solo", perform_ping_check=False, shutdown_timeout=60):
        assert add.delay(1, 2).get(timeout=60) == 3
        assert second_time.delay().get(timeout=60) == 1
        assert chain(add.s(1, 1), add.s(3)).apply_async(countdown=0.1).get(timeout=60) == 5
        assert chord(add.s(n, n) for n in range(4))(total.s()).get(timeout=60) == 12


def rq():
    # RQ's listener can enter another wait of 60 seconds just before it is stopped, and the worker then waits for it.
    run_in_thread = PubSub.run_in_thread
    PubSub.run_in_thread = lambda self, **options: run_in_thread(self, **{**options, "sleep_time": 0.1})
    redis = Redis.from_url(f"{URL}/2")
    queue = Queue(connection=redis)
    first = queue.enqueue(divmod, 7, 2)
    after = queue.enqueue(max, 3, 4, depends_on=first)
    fails = queue.enqueue(divmod, 7, 0)
    SimpleWorker([queue], connection=redis).work(burst=True, logging_level="CRITICAL")
    assert (first.return_value(), after.return_value()) == ((3, 1), 4)
    assert fails.id in FailedJobRegistry(queue=queue)


failed = 0
for program in [celery, rq]:
    try:
        program()
        print(f"ok   {program.__name__}", flush=True)
    except Exception:
        failed += 1
        traceback.print_exc()
        print(f"FAIL {program.__name__}", flush=True)
print(f"{2 - failed} passed, {failed} failed, 0 skipped")
sys.exit(1 if failed else 0)
