"""Where the sections are that have left a page of the manual.

A browser does not send the anchor of an address, so the server cannot redirect by it. The page
instead keeps each former anchor, on a notice with a link.
"""

MOVED_SECTIONS = {
    "CHANGELOG.md": {
        "090": "docs/operations/upgrading.md",
        "upgrading-from-080": "docs/operations/upgrading.md#from-080-or-earlier",
        "070": "docs/operations/upgrading.md",
        "upgrading-from-060": "docs/operations/upgrading.md#from-060-or-earlier",
        "added": "docs/operations/upgrading.md",
        "060": "docs/operations/upgrading.md",
        "lost-apscheduler-jobs": "docs/operations/upgrading.md#lost-apscheduler-jobs",
        "upgrading-from-050": "docs/operations/upgrading.md#from-050-or-earlier",
        "the-server-and-its-database": "docs/operations/upgrading.md",
        "accounts-and-keys": "docs/operations/upgrading.md",
        "scripts-and-the-command-line": "docs/operations/upgrading.md",
        "jobs-and-undone-work": "docs/operations/upgrading.md",
        "monitors-and-pings": "docs/operations/upgrading.md",
        "alerts-and-channels": "docs/operations/upgrading.md",
        "watched-hosts": "docs/operations/upgrading.md",
        "the-python-library": "docs/operations/upgrading.md",
        "go-back-to-050": "docs/operations/upgrading.md#go-back-to-050",
        "050": "docs/operations/upgrading.md",
        "security": "docs/operations/upgrading.md#misplaced-jobs",
        "misplaced-jobs": "docs/operations/upgrading.md#misplaced-jobs",
        "upgrading-from-040": "docs/operations/upgrading.md#from-040-or-earlier",
        "040": "docs/operations/upgrading.md",
        "upgrading-from-030": "docs/operations/upgrading.md#from-030-or-earlier",
        "030": "docs/operations/upgrading.md",
        "upgrading-from-020": "docs/operations/upgrading.md#from-020-or-earlier",
        "020": "docs/operations/upgrading.md",
        "upgrading-from-010": "docs/operations/upgrading.md#from-010",
        "010": "docs/operations/upgrading.md",
    },
    "README.md": {
        "get-an-alert": "docs/tutorial.md#get-an-alert",
        "call-your-own-application": "docs/tutorial.md#call-your-own-application",
        "monitor-or-replace-cron": "docs/tutorial.md#monitor-or-replace-cron",
        "clean-up": "docs/tutorial.md#clean-up",
        "start-here": "docs/README.md#start-here",
        "guides": "docs/README.md#guides",
        "reference": "docs/README.md#reference",
    },
    "docs/commands/jobs.md": {
        "send-shell-text-instead-of-a-name": "docs/commands/jobs.md#run-a-script",
    },
    "docs/commands/replace-cron.md": {
        "how-the-commands-run": "docs/commands/runner-reference.md#how-the-commands-run",
        "lines-that-stay-in-cron": "docs/commands/runner-reference.md#lines-that-stay-in-cron",
    },
    "docs/monitoring/host.md": {
        "give-each-host-its-own-name": (
            "docs/monitoring/host-reference.md#give-each-host-its-own-name"
        ),
        "clones-and-images": "docs/monitoring/host-reference.md#clones-and-images",
    },
    "docs/monitoring/monitors.md": {
        "ping-by-name": "docs/monitoring/monitor-reference.md#ping-by-name",
        "pings-from-the-clients-of-other-services": (
            "docs/monitoring/monitor-reference.md#pings-from-the-clients-of-other-services"
        ),
    },
    "docs/usage/dependencies.md": {
        "reference-special-cases": "docs/usage/periods.md#special-cases-in-chains",
        "the-parent-has-no-fixed-times": "docs/usage/periods.md#the-parent-has-no-fixed-times",
        "the-parent-is-new-rescheduled-or-moved-by-a-calendar": (
            "docs/usage/periods.md#the-parent-is-new-rescheduled-or-moved-by-a-calendar"
        ),
    },
    "docs/usage/glossary.md": {
        "the-first-forty-words": "docs/concepts.md",
    },
    "docs/usage/http-jobs.md": {
        "what-your-application-receives": (
            "docs/usage/http-reference.md#what-your-application-receives"
        ),
        "start-delay": "docs/usage/http-reference.md#start-delay",
        "schedule-reminders-and-refunds": "docs/guides/reminders.md",
        "redirects-and-large-responses": (
            "docs/usage/http-reference.md#redirects-and-large-responses"
        ),
    },
    "docs/usage/repair.md": {
        "mark-or-repair-many-jobs": "docs/usage/repair-reference.md#mark-or-repair-many-jobs",
        "backfill-past-dates": "docs/usage/repair-reference.md#backfill-past-dates",
        "when-its-runs-fail": "docs/usage/repair-reference.md#when-its-runs-fail",
        "scheduled-runs-take-priority": (
            "docs/usage/repair-reference.md#scheduled-runs-take-priority"
        ),
        "retry-one-run": "docs/usage/repair-reference.md#retry-one-run",
        "retry-the-failures-of-many-jobs": (
            "docs/usage/repair-reference.md#retry-the-failures-of-many-jobs"
        ),
        "what-runs-a-period": "docs/usage/repair-reference.md#what-runs-a-period",
        "limits": "docs/usage/repair-reference.md#limits",
        "before-work-is-done-twice": "docs/usage/repair-reference.md#before-work-is-done-twice",
    },
    "docs/usage/ui.md": {
        "what-needs-attention": "docs/monitoring/alerts.md#what-needs-attention",
        "the-page-of-a-job-or-monitor": "docs/usage/ui.md#recipients-and-chains",
        "run-repair-and-mark": "docs/usage/repair.md",
        "incidents": "docs/monitoring/alerts.md#incidents",
    },
}
"""The new address of each former anchor, by page. Addresses are relative to the manual's root."""
