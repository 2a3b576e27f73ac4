"""What `compat/clients/client-suites` adds to the libraries' own tests."""
