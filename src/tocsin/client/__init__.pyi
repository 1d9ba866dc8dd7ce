# What __init__.py loads lazily, for editors and type checkers.

from ._async.client import AsyncClient as AsyncClient
from ._sync.client import Client as Client
from .deferred import DeferredRun as DeferredRun
from .definitions import literal as literal
from .errors import BadSignature as BadSignature
from .errors import Conflict as Conflict
from .errors import FieldError as FieldError
from .errors import Forbidden as Forbidden
from .errors import Invalid as Invalid
from .errors import JobsRefused as JobsRefused
from .errors import NotFound as NotFound
from .errors import Refused as Refused
from .errors import Repeated as Repeated
from .errors import TocsinError as TocsinError
from .errors import TryLater as TryLater
from .errors import Unauthorized as Unauthorized
from .errors import Unreachable as Unreachable
from .models import Attempt as Attempt
from .models import AttentionItem as AttentionItem
from .models import Backfill as Backfill
from .models import BackfillPreview as BackfillPreview
from .models import Calendar as Calendar
from .models import Event as Event
from .models import Execution as Execution
from .models import Incident as Incident
from .models import IncidentEvent as IncidentEvent
from .models import Job as Job
from .models import Monitor as Monitor
from .models import Pool as Pool
from .period_models import ChainProgress as ChainProgress
from .period_models import Entry as Entry
from .period_models import Period as Period
from .period_models import PeriodCounts as PeriodCounts
from .period_models import PeriodGrid as PeriodGrid
from .period_models import PeriodReport as PeriodReport
from .period_models import Repair as Repair
from .period_models import ReportRow as ReportRow
from .receive import Received as Received
from .receive import Seen as Seen
from .receive import verify as verify
from .reporting import monitored as monitored
from .skipped import Skipped as Skipped
from .sources import watch as watch

__version__: str
