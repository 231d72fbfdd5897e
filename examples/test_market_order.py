"""The test of the README, which starts an exchange of its own."""

import rialto


def test_a_market_order_fills() -> None:
    with rialto.Sandbox() as sandbox, sandbox.connect() as venue:
        order = venue.enter("B", 100, "GLAS", rialto.MARKET)
    assert order.filled == 100
