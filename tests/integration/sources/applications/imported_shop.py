"""A module that starts its scheduler while a web server imports it."""

from apscheduler.schedulers.background import BackgroundScheduler
from receiver import Receiver


def close_books():
    pass


store = {"type": "sqlalchemy", "url": "sqlite:///jobs.db"}
scheduler = BackgroundScheduler(jobstores={"default": store})
receiver = Receiver()
receiver.watch(scheduler)
scheduler.start()
receiver.wait_for_inventories(1)
scheduler.add_job(close_books, "interval", days=1, id="close-books", replace_existing=True)
