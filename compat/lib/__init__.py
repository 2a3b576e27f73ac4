"""What the commands share: servers, connections and simulated machines."""
