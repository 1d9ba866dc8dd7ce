"""The JSON codecs of stored signals, incidents, component problems, subjects and deliveries."""

from tocsin.domain.alerts.incident import Subject
from tocsin.domain.alerts.incident_state import IncidentState
from tocsin.domain.alerts.signal import Signal
from tocsin.domain.components.tracking import OpenProblem
from tocsin.store.port.alerts import Delivery
from tocsin.store.sql.common.codecs import Codec, StructCodec

SIGNAL = Codec(Signal)
INCIDENT = StructCodec(IncidentState)
PROBLEM = StructCodec(OpenProblem)
SUBJECT = Codec(Subject)
DELIVERY = StructCodec(Delivery)
