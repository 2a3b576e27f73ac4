"""The tests with client libraries, and with programs that use them."""
