"""Engine metrics for tests that do not look at them."""


class NoMetrics:
    def record_claims(self, *, claims, seconds):
        pass

    def record_results(self, executions, *, seconds):
        pass

    def count_ended_without_call(self, executions):
        pass

    def record_deferred_results(self, executions):
        pass

    def count_store_error(self, error):
        pass
