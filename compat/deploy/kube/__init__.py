"""A Kubernetes without a container engine, and the tests of the chart on it. `compat/chart` runs them."""
