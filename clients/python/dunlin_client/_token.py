"""Signs connection and subscription tokens."""

import math
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Any
from uuid import UUID

lazy import jwt  # It loads cryptography, which a program that signs no token need not wait for.

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes

CURVES = {"secp256r1": "ES256", "secp384r1": "ES384", "secp521r1": "ES512"}
TOO_FAR = 1e12  # In milliseconds this is the year 2001. In seconds it is far beyond the year 9999.


def user_id(value: object, field: str) -> str:
    """A missing id must not become the user "None", or an anonymous one."""
    if isinstance(value, str | int | UUID) and not isinstance(value, bool):
        return str(value)
    raise TypeError(f"{field} must be a user's id, as a str, int or UUID; an anonymous user has ''")


def check_dates(payload: Mapping[str, Any]) -> None:
    """A peer refuses a token with a date in milliseconds."""
    subs = payload.get("subs")
    for terms in (payload, *(subs.values() if isinstance(subs, Mapping) else ())):
        for claim in ("exp", "expire_at", "nbf"):
            seconds = 0.0
            with suppress(KeyError, TypeError, ValueError):  # It may be absent, or a datetime, which PyJWT converts.
                seconds = float(terms[claim])
            if seconds >= TOO_FAR:
                raise ValueError(f"{claim} must be seconds since 1970, not milliseconds")


@lru_cache(maxsize=8)  # Loading an RSA key takes far longer than signing with it.
def load_pem(pem: bytes) -> object:
    from cryptography.hazmat.primitives.serialization import load_pem_private_key

    try:
        return load_pem_private_key(pem, None)
    except (TypeError, ValueError):
        raise ValueError("the PEM text is no private key, or is encrypted; use load_pem_private_key()") from None


def read_key(given: object) -> tuple[Any, str]:
    """Returns the key and its usual algorithm."""
    key = given.encode() if isinstance(given, str) else given or b""
    if isinstance(key, bytes) and b"-----BEGIN " not in key:
        # The peers also drop the line break with which a secret's file ends.
        if secret := key.rstrip(b"\r\n"):
            return secret, "HS256"
        raise ValueError("the secret is missing; give the peers' token.hmac_secret, or a private key")
    try:
        from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
    except ImportError as error:
        raise ImportError("signing with a private key needs a package: pip install cryptography") from error
    if isinstance(key, bytes):
        key = load_pem(key)
    if isinstance(key, rsa.RSAPrivateKey):
        return key, "RS256"
    if isinstance(key, ed25519.Ed25519PrivateKey):
        return key, "EdDSA"
    if isinstance(key, ec.EllipticCurvePrivateKey) and key.curve.name in CURVES:
        return key, CURVES[key.curve.name]
    raise TypeError("the key must be a secret, or a private key of RSA, P-256, P-384, P-521 or Ed25519")


def sign_token(
    # Without the quotes, inspect.signature() would fail on a name that only type checkers import.
    secret_or_key: "str | bytes | PrivateKeyTypes",  # noqa: UP037
    claims: Mapping[str, Any],
    *,
    expires_in: float | None = None,
    algorithm: str | None = None,
    key_id: str | None = None,
) -> str:
    """Signs a connection token, or with the claim `channel` a subscription token. By default it lasts 3,600 s."""
    payload = {**claims, "sub": user_id(claims.get("sub"), "sub")}
    if "channel" in claims and not (isinstance(claims["channel"], str) and claims["channel"]):
        raise TypeError("channel must be the name of a channel; a connection token has no such claim")
    if expires_in is not None and not (isinstance(expires_in, int | float) and 0 < expires_in < math.inf):
        raise ValueError("expires_in must be a number of seconds above 0")
    if claims.get("exp") is None:
        payload["exp"] = math.ceil(time.time() + (expires_in or 3600))
    elif expires_in is not None:
        raise TypeError("give either exp or expires_in")
    if claims.get("iat") is None:  # By this claim, the repeats of an earlier logout know to spare the token.
        payload["iat"] = int(time.time())
    check_dates(payload)
    key, usual = read_key(secret_or_key)
    return jwt.encode(payload, jwt.Key.load(key, algorithm or usual), headers={"kid": key_id} if key_id else None)
