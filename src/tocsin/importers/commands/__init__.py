"""Import crontab lines and systemd timers as jobs that a runner executes."""
