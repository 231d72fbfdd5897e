"""Trades with QuickFIX as it is: enters the orders that it reads, and prints a line for each report.

usage: day.py SETTINGS PASSWORD

Each line of the input is an order: its ClOrdID, Side, OrderQty and Price. After the last one it ends when every
order has a report.
"""

import sys
import threading
import time

import quickfix as fix

KINDS = (
    fix.ExecID, fix.ExecType, fix.OrderID, fix.ClOrdID, fix.LastQty, fix.LastPx,
    fix.OrdStatus, fix.CumQty, fix.LeavesQty, fix.ExecRefID, fix.SecondaryExecID,
)


def field(message, kind):
    value = kind()
    return message.getField(value).getString() if message.isSetField(value) else "-"


class Broker(fix.Application):
    def __init__(self, password):
        super().__init__()
        self.password, self.session, self.logged_on = password, None, threading.Event()
        self.open, self.lock = {}, threading.Lock()

    def onCreate(self, session):
        self.session = session

    def onLogon(self, session):
        self.logged_on.set()

    def onLogout(self, session):
        self.logged_on.clear()

    def toAdmin(self, message, session):
        kind = fix.MsgType()
        message.getHeader().getField(kind)
        if kind.getValue() == fix.MsgType_Logon:
            message.setField(fix.Password(self.password))

    def fromAdmin(self, message, session):
        pass

    def toApp(self, message, session):
        pass

    def fromApp(self, message, session):
        values = [field(message, kind) for kind in KINDS]
        print("report", *values, field(message.getHeader(), fix.PossResend), flush=True)
        with self.lock:
            self.open.pop(values[3], None)

    def enter(self, name, side, quantity, price):
        order = fix.Message()
        order.getHeader().setField(fix.MsgType(fix.MsgType_NewOrderSingle))
        order.setField(fix.ClOrdID(name))
        order.setField(fix.Symbol("ACME"))
        order.setField(fix.Side(side))
        order.setField(fix.TransactTime())
        order.setField(fix.OrderQty(int(quantity)))
        order.setField(fix.OrdType(fix.OrdType_LIMIT))
        order.setField(fix.Price(float(price)))
        with self.lock:
            self.open[name] = True
        fix.Session.sendToTarget(order, self.session)


path, password = sys.argv[1:]
settings = fix.SessionSettings(path)
broker = Broker(password)
initiator = fix.SocketInitiator(broker, fix.FileStoreFactory(settings), settings)
initiator.start()
broker.logged_on.wait()
print("logged on", flush=True)
for line in sys.stdin:
    broker.enter(*line.split())
    time.sleep(0.002)
while broker.open:
    time.sleep(0.01)
initiator.stop()
print("done", flush=True)
