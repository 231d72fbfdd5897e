"""Rests bids at random, and holds their fills against a naive model of the queue.

The model reads only the record, a LOBSTER file of bids at one price, and the orders' arrivals.
"""

import random
import sys
from decimal import Decimal

import rialto

record, latency = sys.argv[1], int(sys.argv[2])
random.seed(7)
steps, fills = [], []
with rialto.connect() as venue:
    venue.after(0)
    for event in venue:
        if isinstance(event, rialto.Timer):
            venue.after(random.uniform(0, 0.002))
            if venue.orders and random.random() < 0.3:
                venue.cancel(order := random.choice(list(venue.orders.values())))
                steps.append((venue.now + latency, 1, "3", -order.number, 0))
            else:
                order = venue.enter("B", random.randint(1, 60), "ACME", 250000)
                steps.append((venue.now + latency, 1, "1", -order.number, order.open))
        elif isinstance(event, rialto.ouch.Executed):
            assert venue.now == event.time + latency
            fills.append((event.time, event.number, event.shares))

with open(record) as rows:
    for time, kind, name, shares, _, _ in (row.split(",") for row in rows):
        steps.append((int(Decimal(time) * 10**9), 0, kind, int(name), int(shares)))
queue, expected = {}, []
for time, _, kind, name, shares in sorted(steps):
    if kind == "1":
        queue[name] = shares
        continue
    for other in list(queue) if kind == "4" else []:
        taken = min(shares, queue[other])
        shares, queue[other] = shares - taken, queue[other] - taken
        if other < 0 < taken:
            expected.append((time, -other, taken))
    queue.pop(name, None)
assert fills == expected and len(fills) > 50, (fills, expected)
assert venue.positions["ACME"] == sum(shares for _, _, shares in fills)
