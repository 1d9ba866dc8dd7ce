"""The JSON codecs of stored signals, incidents, component problems, subjects and deliveries."""

from typing import override

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.components.tracking import OpenProblem
from tocsin.domain.old_text import complete_subject
from tocsin.store.port.alerts import Delivery
from tocsin.store.sql.common.codecs import Codec, StructCodec


class _SubjectCodec(Codec[Subject]):
    @override
    def load(self, text: str) -> Subject:
        return complete_subject(super().load(text))


SIGNAL = Codec(Signal)
INCIDENT = StructCodec(IncidentState)
PROBLEM = StructCodec(OpenProblem)
SUBJECT = _SubjectCodec(Subject)
DELIVERY = StructCodec(Delivery)
