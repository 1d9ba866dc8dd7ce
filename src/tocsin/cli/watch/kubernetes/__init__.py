"""The source for the CronJobs of a Kubernetes cluster."""
