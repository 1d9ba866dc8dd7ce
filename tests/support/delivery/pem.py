"""Self-signed certificates with a chosen validity."""

from datetime import UTC, datetime

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

DAY = 86_400
_PEM = serialization.Encoding.PEM
_KEY = ec.generate_private_key(ec.SECP256R1())

KEY = _KEY.private_bytes(
    _PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
).decode()


def certificate(ends_at, *, lifetime=365 * DAY, name="example", ca=False):
    """Return a certificate for ``KEY``; times are in seconds."""
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    builder = x509.CertificateBuilder(
        subject_name=subject,
        issuer_name=subject,
        public_key=_KEY.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=datetime.fromtimestamp(ends_at - lifetime, UTC),
        not_valid_after=datetime.fromtimestamp(ends_at, UTC),
    ).add_extension(x509.BasicConstraints(ca, None), critical=True)
    return builder.sign(_KEY, hashes.SHA256()).public_bytes(_PEM).decode()
