"""The list of what needs attention, which is the only answer to "what is wrong?".

The overview, ``tocsin status``, the counts of namespaces and the daily summary all show this list.
It detects nothing itself: it reads incidents, health, undone work, channels and pauses.

``items`` defines the kinds of item, and ``pauses`` the quiet one about what is switched off.
``merging`` folds the items of one trouble into one, and ``headline`` sums up the list. ``reasons``
gives the words that accompany the health of one job or monitor, and ``public_health`` what the
status page and the badges show of it. ``store/sql/attention`` loads the list.
"""
