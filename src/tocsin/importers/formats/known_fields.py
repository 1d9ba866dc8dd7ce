"""The fields that each importer converts, explains in a comment of its own, or knows as harmless.

A table maps the path of an object to the names of its fields. Objects without a row are not
examined. A monitor's work stays with its scheduler, so only the ``SCHEDULE`` tables apply to it.
"""

_TERRAFORM = "id project region timeouts lifecycle"

APP_ENGINE = {
    "": "url schedule timezone target description retry_parameters",
    "retry_parameters": "job_retry_limit job_age_limit min_backoff_seconds max_backoff_seconds",
}

VERCEL_CRON = {"": "path schedule"}
VERCEL_SCHEDULE = {"": "path schedule timezone jitter requestMethod"}

GITHUB_SCHEDULE = {"schedule": "cron timezone"}
GITHUB_JOB = {
    "workflow": "name run-name on permissions env defaults concurrency jobs",
    "job": """name if needs runs-on environment permissions env defaults concurrency outputs steps
    timeout-minutes""",
}
GITHUB_STEP = {"": "id name if run uses with shell env timeout-minutes working-directory"}

HEALTHCHECKS = {
    "": """name slug tags desc grace timeout schedule tz manual_resume methods channels status
    subject subject_fail start_kw success_kw failure_kw filter_subject filter_body filter_http_body
    filter_default_fail uuid unique_key n_pings started last_ping next_ping last_duration
    ping_url badge_url update_url pause_url resume_url"""
}

DKRON_SCHEDULE = {
    "": """id name displayname schedule timezone starts_at expires_at disabled parent_job
    dependent_jobs concurrency retries tags metadata executor executor_config owner owner_email
    status next success_count error_count last_success last_error"""
}
DKRON_HTTP = DKRON_SCHEDULE | {
    "executor_config": """url method headers body timeout expectCode expectBody debug
    tlsNoVerifyPeer tlsRootCAsFile tlsCertificateFile tlsCertificateKeyFile"""
}
DKRON_SHELL = DKRON_SCHEDULE | {"executor_config": "command shell env cwd timeout mem_limit"}

GOOGLE_SCHEDULE = {
    "": f"""name description schedule timeZone state paused attemptDeadline retryConfig httpTarget
    appEngineHttpTarget pubsubTarget status scheduleTime lastAttemptTime userUpdateTime
    satisfiesPzs {_TERRAFORM}"""
}
GOOGLE_JOB = GOOGLE_SCHEDULE | {
    # Google writes maxDoublings into every policy. It only slows the growth of later delays.
    "retryConfig": "retryCount maxRetryDuration minBackoffDuration maxBackoffDuration maxDoublings",
    "httpTarget": "uri httpMethod headers body oidcToken oauthToken",
    "httpTarget.oidcToken": "serviceAccountEmail audience",
    "httpTarget.oauthToken": "serviceAccountEmail scope",
    "appEngineHttpTarget": "relativeUri httpMethod headers body appEngineRouting",
    "pubsubTarget": "topicName data attributes",
}

_TERRAFORM_AWS = f"{_TERRAFORM.title()} Name DeployedName EventBusName ForceDestroy"
AWS_SCHEDULE = {
    "": f"""Arn GroupName Description ScheduleExpression ScheduleExpressionTimezone StartDate
    EndDate State FlexibleTimeWindow Target ActionAfterCompletion KmsKeyArn RoleArn ManagedBy
    CreatedBy CreationDate LastModificationDate ResponseMetadata
    {_TERRAFORM_AWS} NamePrefix IsEnabled Tags TagsAll""",
    "FlexibleTimeWindow": "Mode MaximumWindowInMinutes",
}
AWS_JOB = AWS_SCHEDULE | {
    "Target": f"""Arn RoleArn Input RetryPolicy HttpParameters SqsParameters
    {_TERRAFORM_AWS} Rule TargetId HttpTarget SqsTarget""",
    "Target.RetryPolicy": "MaximumRetryAttempts MaximumEventAgeInSeconds",
    "Target.HttpParameters": "PathParameterValues HeaderParameters QueryStringParameters",
    "Target.SqsParameters": "MessageGroupId",
}

KUBERNETES_SCHEDULE = {
    "spec": """schedule timeZone suspend concurrencyPolicy startingDeadlineSeconds jobTemplate
    successfulJobsHistoryLimit failedJobsHistoryLimit"""
}
KUBERNETES_JOB = KUBERNETES_SCHEDULE | {
    "spec.jobTemplate.spec": """template activeDeadlineSeconds backoffLimit completions parallelism
    podFailurePolicy completionMode podReplacementPolicy selector manualSelector
    ttlSecondsAfterFinished""",
    "spec.jobTemplate.spec.template.spec": """containers volumes activeDeadlineSeconds restartPolicy
    affinity nodeName nodeSelector tolerations topologySpreadConstraints schedulerName priority
    priorityClassName preemptionPolicy runtimeClassName resources os securityContext dnsPolicy
    serviceAccount serviceAccountName automountServiceAccountToken enableServiceLinks
    imagePullSecrets terminationGracePeriodSeconds""",
    "spec.jobTemplate.spec.template.spec.containers": """name image command args env envFrom
    volumeMounts workingDir imagePullPolicy resources securityContext ports stdin tty
    terminationMessagePath terminationMessagePolicy""",
}
