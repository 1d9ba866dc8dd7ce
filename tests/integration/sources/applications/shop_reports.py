"""Code that stored jobs name, and that the application imports only when one of them is due."""

from apscheduler.triggers.cron import CronTrigger
from apscheduler.triggers.date import DateTrigger


class Moonrise(CronTrigger):
    pass


class Reminder(DateTrigger):
    pass


class Customers(list):
    def notify(self):
        pass


def send(*arguments):
    pass
