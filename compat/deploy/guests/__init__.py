"""Tests in virtual machines, which run under software emulation and have no route to the outside."""
