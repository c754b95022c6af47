"""Networks in which not every computer reaches every other one."""
