# SPDX-License-Identifier: Apache-2.0
"""The structures of the Arrow C data interface, and the capsules that own them."""

from ctypes import CFUNCTYPE, POINTER, Structure, byref, c_char_p, c_int, c_int64, c_void_p
from typing import ClassVar, NamedTuple, Self

from ._native import from_c, lib

_NULLABLE = 2

# By Arrow format: the NSPL type, and the code in the struct module.
NUMBERS = {
    "c": ("I8", "b"),
    "C": ("U8", "B"),
    "s": ("I16", "h"),
    "S": ("U16", "H"),
    "i": ("I32", "i"),
    "I": ("U32", "I"),
    "l": ("I64", "q"),
    "L": ("U64", "Q"),
    "e": ("F16", "e"),
    "f": ("F32", "f"),
    "g": ("F64", "d"),
}

# The nanoseconds in a unit of each kind of timestamp and date.
TIME_UNITS = {"tsn": 1, "tsu": 10**3, "tsm": 10**6, "tss": 10**9, "tdm": 10**6, "tdD": 86_400 * 10**9}


class Encapsulated(Structure):
    """A structure inside a PyCapsule. Its children and buffers are valid only while it is referenced."""

    capsule_kind: ClassVar[int]
    capsule: object

    @classmethod
    def new(cls) -> Self:
        return cls.inside(lib.capsule_new(cls.capsule_kind))

    @classmethod
    def inside(cls, capsule: object) -> Self:
        structure = cls.from_address(lib.capsule_pointer(capsule, cls.capsule_kind))
        structure.capsule = capsule
        return structure


class Schema(Encapsulated):
    capsule_kind = 0


Schema._fields_ = [
    ("format", c_char_p),
    ("name", c_char_p),
    ("metadata", c_void_p),
    ("flags", c_int64),
    ("n_children", c_int64),
    ("children", POINTER(POINTER(Schema))),
    ("dictionary", POINTER(Schema)),
    ("release", c_void_p),
    ("private_data", c_void_p),
]


class Array(Encapsulated):
    capsule_kind = 1

    def init(self, length: int, children: int) -> None:
        check_allocation(lib.array_init(byref(self), length, children))

    def add_buffer(self, data: bytes | None) -> None:
        check_allocation(lib.array_add_buffer(byref(self), data, len(data or b"")))

    def add_validity(self, flags: str) -> None:
        """Appends the validity buffer. flags has "1" for a value and "0" for a null."""
        self.null_count = flags.count("0")
        self.add_buffer(pack_bits(flags) if self.null_count else None)

    def child(self, index: int) -> Array:
        child: Array = self.children[index][0]
        return child


Array._fields_ = [
    ("length", c_int64),
    ("null_count", c_int64),
    ("offset", c_int64),
    ("n_buffers", c_int64),
    ("n_children", c_int64),
    ("buffers", POINTER(c_void_p)),
    ("children", POINTER(POINTER(Array))),
    ("dictionary", POINTER(Array)),
    ("release", c_void_p),
    ("private_data", c_void_p),
]


class Stream(Encapsulated):
    capsule_kind = 2
    _fields_ = (
        ("get_schema", CFUNCTYPE(c_int, c_void_p, c_void_p)),
        ("get_next", CFUNCTYPE(c_int, c_void_p, c_void_p)),
        ("get_last_error", CFUNCTYPE(c_char_p, c_void_p)),
        ("release", c_void_p),
        ("private_data", c_void_p),
    )


class Field(NamedTuple):
    """A copy of a schema. Its format is split at the colon into kind and parameters."""

    name: str
    kind: str
    parameters: str = ""
    nullable: bool = True
    children: tuple[Field, ...] = ()
    dictionary: Field | None = None

    @staticmethod
    def read(schema: Schema) -> Field:
        kind, _, parameters = from_c(schema.format).partition(":")
        children = tuple([Field.read(schema.children[i][0]) for i in range(schema.n_children)])
        dictionary = Field.read(schema.dictionary[0]) if schema.dictionary else None
        return Field(from_c(schema.name), kind, parameters, bool(schema.flags & _NULLABLE), children, dictionary)

    def write(self, out: Schema) -> None:
        text = f"{self.kind}:{self.parameters}" if self.parameters else self.kind
        flags = _NULLABLE if self.nullable else 0
        check_allocation(lib.schema_init(byref(out), text.encode(), self.name.encode(), flags, len(self.children)))
        for i, child in enumerate(self.children):
            child.write(out.children[i][0])

    def decimal_parameters(self) -> tuple[int, int, int]:
        """Returns the precision, the scale and the width in bytes."""
        precision, scale, *bits = map(int, self.parameters.split(","))
        return precision, scale, bits[0] // 8 if bits else 16


def check_allocation(errno: int) -> None:
    if errno:
        raise MemoryError


def pack_bits(flags: str) -> bytes:
    return int(flags[::-1] or "0", 2).to_bytes((len(flags) + 7) // 8, "little")
