"""Celery 5.5 with quorum queues, whose countdowns are chains of queues with TTLs. Usage: celery_quorum.py PORT DIRECTORY."""
import os
import subprocess
import sys

port, directory = sys.argv[1:]
TASKS = '''
from celery import Celery

app = Celery("tasks", broker="amqp://guest:guest@127.0.0.1:%s//", backend="file://%s")
app.conf.task_default_queue_type = "quorum"
app.conf.task_default_exchange_type = "topic"
app.conf.broker_transport_options = {"confirm_publish": True}


@app.task(bind=True, max_retries=4)
def fifth_time(self):
    if self.request.retries < 4:
        raise self.retry(countdown=3)  # through two levels of the chain
    return self.request.retries
''' % (port, directory)

with open(os.path.join(directory, "tasks.py"), "w") as f:
    f.write(TASKS)
sys.path.insert(0, directory)
import tasks  # noqa: E402

worker = subprocess.Popen(
    [sys.executable, "-m", "celery", "-A", "tasks", "worker", "--concurrency", "1"],
    cwd=directory, stdout=subprocess.DEVNULL, stderr=open(os.path.join(directory, "worker.log"), "w"))
try:
    assert tasks.fifth_time.delay().get(timeout=60) == 4
    print("ok retries", flush=True)
except BaseException:
    print(open(os.path.join(directory, "worker.log")).read()[-4000:])
    raise
finally:
    worker.terminate()
    worker.wait()
