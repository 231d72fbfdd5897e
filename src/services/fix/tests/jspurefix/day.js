// Trades through a day with jspurefix as it is: prints a line for each report, and ends when every order
// has one.
//
// usage: day.js HOST PORT PASSWORD DIRECTORY COUNT
require('reflect-metadata')
const { AsciiSession, MsgType, SessionLauncher } = require('jspurefix')

const [host, port, password, directory, count] = process.argv.slice(2)
const open = new Set()
let next = 0

class Broker extends AsciiSession {
  onReady () {
    console.log('logged on')
    const enter = () => {
      if (next === Number(count)) return
      const ClOrdID = `js-${next++}`
      open.add(ClOrdID)
      this.send(MsgType.NewOrderSingle, {
        ClOrdID,
        Instrument: { Symbol: 'ACME' },
        Side: '1',
        TransactTime: new Date(),
        OrderQtyData: { OrderQty: 1 },
        OrdType: '2',
        Price: 24
      })
      setTimeout(enter, 2)
    }
    enter()
  }

  onApplicationMsg (type, view) {
    const fields = ['ExecID', 'ExecType', 'OrderID', 'ClOrdID', 'LastQty', 'LastPx']
    console.log('report', ...fields.map(name => view.getString(name) ?? '-'))
    open.delete(view.getString('ClOrdID'))
    if (next === Number(count) && open.size === 0) {
      console.log('done')
      this.done()
    }
  }

  onLogon () { return true }
  onStopped () {}
  onDecoded () {}
  onEncoded () {}
}

class Launcher extends SessionLauncher {
  makeFactory () {
    return { makeSession: config => new Broker(config) }
  }
}

new Launcher({
  application: {
    type: 'initiator',
    name: 'broker',
    reconnectSeconds: 1,
    tcp: { host, port: Number(port) },
    protocol: 'ascii',
    dictionary: 'data/FIX44.xml'
  },
  store: { type: 'file', directory },
  Username: 'ALFA',
  Password: password,
  EncryptMethod: 0,
  ResetSeqNumFlag: true,
  HeartBtInt: 30,
  SenderCompId: 'ALFA',
  TargetCompID: 'RIALTO',
  BeginString: 'FIX.4.4'
}).run().then(() => process.exit(0), error => { console.error(error); process.exit(1) })
