"""QuickFIX as it is, between two pipes. Arguments: the settings file.

The first line of the input is the password. Each other line is a message to send, as
`TYPE TAG=VALUE|...`; or `reset` or `password NEW`, for the next Logon. The output has `on` and
`off` for the session, `< MESSAGE` for each accepted message, and `again MESSAGE` for each resend.
"""

import sys

import quickfix as fix


def say(word: str, message: fix.Message | None = None) -> None:
    text = message.toString().replace("\x01", "|") if message else ""
    sys.stdout.write(f"{word} {text}\n")
    sys.stdout.flush()


class Broker(fix.Application):
    def __init__(self, password: str) -> None:
        super().__init__()
        self.password, self.session, self.must_reset = password, None, True

    def onCreate(self, session: fix.SessionID) -> None:
        self.session = session

    def onLogon(self, session: fix.SessionID) -> None:
        self.must_reset = False
        say("on")

    def onLogout(self, session: fix.SessionID) -> None:
        say("off")

    def toAdmin(self, message: fix.Message, session: fix.SessionID) -> None:
        if message.getHeader().getField(35) == "A":
            message.setField(554, self.password)
            if self.must_reset:
                message.setField(141, "Y")

    def fromAdmin(self, message: fix.Message, session: fix.SessionID) -> None:
        say("<", message)

    def toApp(self, message: fix.Message, session: fix.SessionID) -> None:
        if message.getHeader().isSetField(43):
            say("again", message)

    def fromApp(self, message: fix.Message, session: fix.SessionID) -> None:
        say("<", message)


settings = fix.SessionSettings(sys.argv[1])
broker = Broker(sys.stdin.readline().strip())
initiator = fix.SocketInitiator(
    broker, fix.FileStoreFactory(settings), settings, fix.FileLogFactory(settings)
)
initiator.start()
for line in sys.stdin:
    kind, _, fields = line.strip().partition(" ")
    if kind == "reset":
        broker.must_reset = True
        continue
    if kind == "password":
        broker.password = fields
        continue
    request = fix.Message()
    request.getHeader().setField(35, kind)
    for field in fields.split("|")[:-1]:
        tag, _, value = field.partition("=")
        request.setField(int(tag), value)
    fix.Session.sendToTarget(request, broker.session)
initiator.stop()
