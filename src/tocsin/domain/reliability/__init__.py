"""Reliability reports, which sum the daily counts of jobs and monitors over a period."""
