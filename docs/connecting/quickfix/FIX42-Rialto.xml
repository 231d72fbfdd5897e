<fix type='FIX' major='4' minor='2' servicepack='0'>
 <header>
  <field name='BeginString' required='Y' />
  <field name='BodyLength' required='Y' />
  <field name='MsgType' required='Y' />
  <field name='SenderCompID' required='Y' />
  <field name='TargetCompID' required='Y' />
  <field name='OnBehalfOfCompID' required='N' />
  <field name='DeliverToCompID' required='N' />
  <field name='SecureDataLen' required='N' />
  <field name='SecureData' required='N' />
  <field name='MsgSeqNum' required='Y' />
  <field name='SenderSubID' required='N' />
  <field name='SenderLocationID' required='N' />
  <field name='TargetSubID' required='N' />
  <field name='TargetLocationID' required='N' />
  <field name='OnBehalfOfSubID' required='N' />
  <field name='OnBehalfOfLocationID' required='N' />
  <field name='DeliverToSubID' required='N' />
  <field name='DeliverToLocationID' required='N' />
  <field name='PossDupFlag' required='N' />
  <field name='PossResend' required='N' />
  <field name='SendingTime' required='Y' />
  <field name='OrigSendingTime' required='N' />
  <field name='XmlDataLen' required='N' />
  <field name='XmlData' required='N' />
  <field name='MessageEncoding' required='N' />
  <field name='LastMsgSeqNumProcessed' required='N' />
  <field name='OnBehalfOfSendingTime' required='N' />
 </header>
 <messages>
  <message name='Heartbeat' msgtype='0' msgcat='admin'>
   <field name='TestReqID' required='N' />
  </message>
  <message name='TestRequest' msgtype='1' msgcat='admin'>
   <field name='TestReqID' required='Y' />
  </message>
  <message name='ResendRequest' msgtype='2' msgcat='admin'>
   <field name='BeginSeqNo' required='Y' />
   <field name='EndSeqNo' required='Y' />
  </message>
  <message name='Reject' msgtype='3' msgcat='admin'>
   <field name='RefSeqNum' required='Y' />
   <field name='RefTagID' required='N' />
   <field name='RefMsgType' required='N' />
   <field name='SessionRejectReason' required='N' />
   <field name='Text' required='N' />
   <field name='EncodedTextLen' required='N' />
   <field name='EncodedText' required='N' />
  </message>
  <message name='SequenceReset' msgtype='4' msgcat='admin'>
   <field name='GapFillFlag' required='N' />
   <field name='NewSeqNo' required='Y' />
  </message>
  <message name='Logout' msgtype='5' msgcat='admin'>
   <field name='Text' required='N' />
   <field name='EncodedTextLen' required='N' />
   <field name='EncodedText' required='N' />
  </message>
  <message name='Logon' msgtype='A' msgcat='admin'>
   <field name='EncryptMethod' required='Y' />
   <field name='HeartBtInt' required='Y' />
   <field name='RawDataLength' required='N' />
   <field name='RawData' required='N' />
   <field name='ResetSeqNumFlag' required='N' />
   <field name='MaxMessageSize' required='N' />
   <group name='NoMsgTypes' required='N'>
    <field name='RefMsgType' required='N' />
    <field name='MsgDirection' required='N' />
   </group>
  </message>
  <message name='NewOrderSingle' msgtype='D' msgcat='app'>
   <field name='ClOrdID' required='Y' />
   <field name='ClientID' required='N' />
   <field name='ExecBroker' required='N' />
   <field name='Account' required='N' />
   <field name='SettlmntTyp' required='N' />
   <field name='HandlInst' required='N' />
   <field name='ExecInst' required='N' />
   <field name='MinQty' required='N' />
   <field name='MaxFloor' required='N' />
   <field name='ExDestination' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='IDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='Y' />
   <field name='LocateReqd' required='N' />
   <field name='TransactTime' required='Y' />
   <field name='OrderQty' required='Y' />
   <field name='OrdType' required='Y' />
   <field name='Price' required='N' />
   <field name='StopPx' required='N' />
   <field name='Currency' required='N' />
   <field name='TimeInForce' required='N' />
   <field name='ExpireDate' required='N' />
   <field name='ExpireTime' required='N' />
   <field name='Rule80A' required='N' />
   <field name='Text' required='N' />
   <field name='SelfMatchPreventionInstruction' required='N' />
  </message>
  <message name='OrderCancelRequest' msgtype='F' msgcat='app'>
   <field name='OrigClOrdID' required='N' />
   <field name='OrderID' required='N' />
   <field name='ClOrdID' required='Y' />
   <field name='Account' required='N' />
   <field name='Symbol' required='N' />
   <field name='SecurityID' required='N' />
   <field name='IDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='N' />
   <field name='TransactTime' required='N' />
   <field name='OrderQty' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='OrderCancelReplaceRequest' msgtype='G' msgcat='app'>
   <field name='OrderID' required='N' />
   <field name='ClientID' required='N' />
   <field name='ExecBroker' required='N' />
   <field name='OrigClOrdID' required='Y' />
   <field name='ClOrdID' required='Y' />
   <field name='Account' required='N' />
   <field name='SettlmntTyp' required='N' />
   <field name='HandlInst' required='N' />
   <field name='ExecInst' required='N' />
   <field name='MinQty' required='N' />
   <field name='MaxFloor' required='N' />
   <field name='ExDestination' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='IDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='Y' />
   <field name='TransactTime' required='Y' />
   <field name='OrderQty' required='Y' />
   <field name='OrdType' required='Y' />
   <field name='Price' required='N' />
   <field name='StopPx' required='N' />
   <field name='Currency' required='N' />
   <field name='TimeInForce' required='N' />
   <field name='ExpireDate' required='N' />
   <field name='ExpireTime' required='N' />
   <field name='Rule80A' required='N' />
   <field name='Text' required='N' />
   <field name='LocateReqd' required='N' />
   <field name='SelfMatchPreventionInstruction' required='N' />
  </message>
  <message name='OrderStatusRequest' msgtype='H' msgcat='app'>
   <field name='OrderID' required='N' />
   <field name='ClOrdID' required='Y' />
   <field name='Account' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='IDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='Y' />
  </message>
  <message name='MarketDataRequest' msgtype='V' msgcat='app'>
   <field name='MDReqID' required='Y' />
   <field name='SubscriptionRequestType' required='Y' />
   <field name='MarketDepth' required='Y' />
   <field name='MDUpdateType' required='N' />
   <field name='AggregatedBook' required='N' />
   <group name='NoMDEntryTypes' required='Y'>
    <field name='MDEntryType' required='Y' />
   </group>
   <group name='NoRelatedSym' required='Y'>
    <field name='Symbol' required='Y' />
    <field name='SecurityID' required='N' />
    <field name='IDSource' required='N' />
    <field name='SecurityType' required='N' />
    <field name='SecurityExchange' required='N' />
   </group>
  </message>
  <message name='SecurityStatusRequest' msgtype='e' msgcat='app'>
   <field name='SecurityStatusReqID' required='Y' />
   <field name='Symbol' required='Y' />
   <field name='SubscriptionRequestType' required='Y' />
  </message>
  <message name='TradingSessionStatusRequest' msgtype='g' msgcat='app'>
   <field name='TradSesReqID' required='Y' />
   <field name='TradingSessionID' required='N' />
   <field name='SubscriptionRequestType' required='Y' />
  </message>
  <message name='ExecutionReport' msgtype='8' msgcat='app'>
   <field name='OrderID' required='Y' />
   <field name='ClOrdID' required='N' />
   <field name='OrigClOrdID' required='N' />
   <field name='ExecBroker' required='N' />
   <field name='ExecID' required='Y' />
   <field name='ExecTransType' required='N' />
   <field name='ExecRefID' required='N' />
   <field name='ExecType' required='Y' />
   <field name='OrdStatus' required='Y' />
   <field name='OrdRejReason' required='N' />
   <field name='ExecRestatementReason' required='N' />
   <field name='Account' required='N' />
   <field name='Symbol' required='Y' />
   <field name='Side' required='Y' />
   <field name='OrderQty' required='N' />
   <field name='OrdType' required='N' />
   <field name='Price' required='N' />
   <field name='StopPx' required='N' />
   <field name='TimeInForce' required='N' />
   <field name='ExpireDate' required='N' />
   <field name='LastShares' required='N' />
   <field name='LastPx' required='N' />
   <field name='LeavesQty' required='Y' />
   <field name='CumQty' required='Y' />
   <field name='AvgPx' required='Y' />
   <field name='TransactTime' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='OrderCancelReject' msgtype='9' msgcat='app'>
   <field name='OrderID' required='Y' />
   <field name='ClOrdID' required='Y' />
   <field name='OrigClOrdID' required='Y' />
   <field name='OrdStatus' required='Y' />
   <field name='TransactTime' required='N' />
   <field name='CxlRejResponseTo' required='Y' />
   <field name='CxlRejReason' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='BusinessMessageReject' msgtype='j' msgcat='app'>
   <field name='RefSeqNum' required='N' />
   <field name='RefMsgType' required='Y' />
   <field name='BusinessRejectRefID' required='N' />
   <field name='BusinessRejectReason' required='Y' />
   <field name='Text' required='N' />
  </message>
  <message name='MarketDataSnapshotFullRefresh' msgtype='W' msgcat='app'>
   <field name='MDReqID' required='N' />
   <field name='Symbol' required='Y' />
   <group name='NoMDEntries' required='Y'>
    <field name='MDEntryType' required='Y' />
    <field name='MDEntryPx' required='N' />
    <field name='MDEntrySize' required='N' />
    <field name='MDEntryDate' required='N' />
    <field name='MDEntryTime' required='N' />
    <field name='MDEntryPositionNo' required='N' />
   </group>
  </message>
  <message name='MarketDataIncrementalRefresh' msgtype='X' msgcat='app'>
   <field name='MDReqID' required='N' />
   <group name='NoMDEntries' required='Y'>
    <field name='MDUpdateAction' required='Y' />
    <field name='MDEntryType' required='N' />
    <field name='MDEntryID' required='N' />
    <field name='Symbol' required='N' />
    <field name='MDEntryPx' required='N' />
    <field name='MDEntrySize' required='N' />
    <field name='MDEntryDate' required='N' />
    <field name='MDEntryTime' required='N' />
   </group>
  </message>
  <message name='MarketDataRequestReject' msgtype='Y' msgcat='app'>
   <field name='MDReqID' required='Y' />
   <field name='MDReqRejReason' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='SecurityStatus' msgtype='f' msgcat='app'>
   <field name='SecurityStatusReqID' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityTradingStatus' required='N' />
   <field name='BuyVolume' required='N' />
   <field name='SellVolume' required='N' />
   <field name='HighPx' required='N' />
   <field name='LowPx' required='N' />
   <field name='TransactTime' required='N' />
  </message>
  <message name='TradingSessionStatus' msgtype='h' msgcat='app'>
   <field name='TradSesReqID' required='N' />
   <field name='TradingSessionID' required='Y' />
   <field name='TradSesStatus' required='Y' />
   <field name='TradSesStartTime' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='News' msgtype='B' msgcat='app'>
   <field name='Urgency' required='N' />
   <field name='Headline' required='Y' />
   <group name='LinesOfText' required='Y'>
    <field name='Text' required='Y' />
   </group>
  </message>
 </messages>
 <trailer>
  <field name='SignatureLength' required='N' />
  <field name='Signature' required='N' />
  <field name='CheckSum' required='Y' />
 </trailer>
 <components />
 <fields>
  <field number='1' name='Account' type='STRING' />
  <field number='6' name='AvgPx' type='PRICE' />
  <field number='7' name='BeginSeqNo' type='INT' />
  <field number='8' name='BeginString' type='STRING' />
  <field number='9' name='BodyLength' type='INT' />
  <field number='10' name='CheckSum' type='STRING' />
  <field number='11' name='ClOrdID' type='STRING' />
  <field number='14' name='CumQty' type='QTY' />
  <field number='15' name='Currency' type='CURRENCY' />
  <field number='16' name='EndSeqNo' type='INT' />
  <field number='17' name='ExecID' type='STRING' />
  <field number='18' name='ExecInst' type='MULTIPLEVALUESTRING'>
   <value enum='0' description='StayOnOfferSide' />
   <value enum='1' description='NotHeld' />
   <value enum='2' description='Work' />
   <value enum='3' description='GoAlong' />
   <value enum='4' description='OverTheDay' />
   <value enum='5' description='Held' />
   <value enum='6' description='ParticipateDoNotInitiate' />
   <value enum='7' description='StrictScale' />
   <value enum='8' description='TryToScale' />
   <value enum='9' description='StayOnBidSide' />
   <value enum='A' description='NoCross' />
   <value enum='B' description='OKToCross' />
   <value enum='C' description='CallFirst' />
   <value enum='D' description='PercentOfVolume' />
   <value enum='E' description='DoNotIncrease' />
   <value enum='F' description='DoNotReduce' />
   <value enum='G' description='AllOrNone' />
   <value enum='I' description='InstitutionsOnly' />
   <value enum='L' description='LastPeg' />
   <value enum='M' description='MidPricePeg' />
   <value enum='N' description='NonNegotiable' />
   <value enum='O' description='OpeningPeg' />
   <value enum='P' description='MarketPeg' />
   <value enum='R' description='PrimaryPeg' />
   <value enum='S' description='Suspend' />
   <value enum='T' description='FixedPegToLocalBestBidOrOfferAtTimeOfOrder' />
   <value enum='U' description='CustomerDisplayInstruction' />
   <value enum='V' description='Netting' />
   <value enum='W' description='PegToVWAP' />
  </field>
  <field number='19' name='ExecRefID' type='STRING' />
  <field number='20' name='ExecTransType' type='CHAR'>
   <value enum='0' description='New' />
   <value enum='1' description='Cancel' />
   <value enum='2' description='Correct' />
   <value enum='3' description='Status' />
  </field>
  <field number='21' name='HandlInst' type='CHAR'>
   <value enum='1' description='AutomatedExecutionNoIntervention' />
   <value enum='2' description='AutomatedExecutionInterventionOK' />
   <value enum='3' description='ManualOrder' />
  </field>
  <field number='22' name='IDSource' type='STRING'>
   <value enum='1' description='CUSIP' />
   <value enum='2' description='SEDOL' />
   <value enum='3' description='QUIK' />
   <value enum='4' description='ISINNumber' />
   <value enum='5' description='RICCode' />
   <value enum='6' description='ISOCurrencyCode' />
   <value enum='7' description='ISOCountryCode' />
   <value enum='8' description='ExchangeSymbol' />
   <value enum='9' description='ConsolidatedTapeAssociation' />
  </field>
  <field number='31' name='LastPx' type='PRICE' />
  <field number='32' name='LastShares' type='QTY' />
  <field number='33' name='LinesOfText' type='INT' />
  <field number='34' name='MsgSeqNum' type='INT' />
  <field number='35' name='MsgType' type='STRING'>
   <value enum='0' description='Heartbeat' />
   <value enum='1' description='TestRequest' />
   <value enum='2' description='ResendRequest' />
   <value enum='3' description='Reject' />
   <value enum='4' description='SequenceReset' />
   <value enum='5' description='Logout' />
   <value enum='6' description='IOI' />
   <value enum='7' description='Advertisement' />
   <value enum='8' description='ExecutionReport' />
   <value enum='9' description='OrderCancelReject' />
   <value enum='A' description='Logon' />
   <value enum='B' description='News' />
   <value enum='C' description='Email' />
   <value enum='D' description='NewOrderSingle' />
   <value enum='E' description='NewOrderList' />
   <value enum='F' description='OrderCancelRequest' />
   <value enum='G' description='OrderCancelReplaceRequest' />
   <value enum='H' description='OrderStatusRequest' />
   <value enum='J' description='Allocation' />
   <value enum='K' description='ListCancelRequest' />
   <value enum='L' description='ListExecute' />
   <value enum='M' description='ListStatusRequest' />
   <value enum='N' description='ListStatus' />
   <value enum='P' description='AllocationAck' />
   <value enum='Q' description='DontKnowTrade' />
   <value enum='R' description='QuoteRequest' />
   <value enum='S' description='Quote' />
   <value enum='T' description='SettlementInstructions' />
   <value enum='V' description='MarketDataRequest' />
   <value enum='W' description='MarketDataSnapshotFullRefresh' />
   <value enum='X' description='MarketDataIncrementalRefresh' />
   <value enum='Y' description='MarketDataRequestReject' />
   <value enum='Z' description='QuoteCancel' />
   <value enum='a' description='QuoteStatusRequest' />
   <value enum='b' description='QuoteAcknowledgement' />
   <value enum='c' description='SecurityDefinitionRequest' />
   <value enum='d' description='SecurityDefinition' />
   <value enum='e' description='SecurityStatusRequest' />
   <value enum='f' description='SecurityStatus' />
   <value enum='g' description='TradingSessionStatusRequest' />
   <value enum='h' description='TradingSessionStatus' />
   <value enum='i' description='MassQuote' />
   <value enum='j' description='BusinessMessageReject' />
   <value enum='k' description='BidRequest' />
   <value enum='l' description='BidResponse' />
   <value enum='m' description='ListStrikePrice' />
  </field>
  <field number='36' name='NewSeqNo' type='INT' />
  <field number='37' name='OrderID' type='STRING' />
  <field number='38' name='OrderQty' type='QTY' />
  <field number='39' name='OrdStatus' type='CHAR'>
   <value enum='0' description='New' />
   <value enum='1' description='PartiallyFilled' />
   <value enum='2' description='Filled' />
   <value enum='3' description='DoneForDay' />
   <value enum='4' description='Canceled' />
   <value enum='5' description='Replaced' />
   <value enum='6' description='PendingCancel' />
   <value enum='7' description='Stopped' />
   <value enum='8' description='Rejected' />
   <value enum='9' description='Suspended' />
   <value enum='A' description='PendingNew' />
   <value enum='B' description='Calculated' />
   <value enum='C' description='Expired' />
   <value enum='D' description='AcceptedForBidding' />
   <value enum='E' description='PendingReplace' />
  </field>
  <field number='40' name='OrdType' type='CHAR'>
   <value enum='1' description='Market' />
   <value enum='2' description='Limit' />
   <value enum='3' description='Stop' />
   <value enum='4' description='StopLimit' />
   <value enum='5' description='MarketOnClose' />
   <value enum='6' description='WithOrWithout' />
   <value enum='7' description='LimitOrBetter' />
   <value enum='8' description='LimitWithOrWithout' />
   <value enum='9' description='OnBasis' />
   <value enum='A' description='OnClose' />
   <value enum='B' description='LimitOnClose' />
   <value enum='C' description='ForexMarket' />
   <value enum='D' description='PreviouslyQuoted' />
   <value enum='E' description='PreviouslyIndicated' />
   <value enum='F' description='ForexLimit' />
   <value enum='G' description='ForexSwap' />
   <value enum='H' description='ForexPreviouslyQuoted' />
   <value enum='I' description='Funari' />
   <value enum='P' description='Pegged' />
  </field>
  <field number='41' name='OrigClOrdID' type='STRING' />
  <field number='43' name='PossDupFlag' type='BOOLEAN'>
   <value enum='N' description='OriginalTransmission' />
   <value enum='Y' description='PossibleDuplicate' />
  </field>
  <field number='44' name='Price' type='PRICE' />
  <field number='45' name='RefSeqNum' type='INT' />
  <field number='47' name='Rule80A' type='CHAR'>
   <value enum='A' description='AgencySingleOrder' />
   <value enum='B' description='ShortExemptTransactionAType' />
   <value enum='C' description='ProprietaryNonAlgo' />
   <value enum='D' description='ProgramOrderMember' />
   <value enum='E' description='ShortExemptTransactionForPrincipal' />
   <value enum='F' description='ShortExemptTransactionWType' />
   <value enum='H' description='ShortExemptTransactionIType' />
   <value enum='I' description='IndividualInvestor' />
   <value enum='J' description='ProprietaryAlgo' />
   <value enum='K' description='AgencyAlgo' />
   <value enum='L' description='ShortExemptTransactionMemberAffliated' />
   <value enum='M' description='ProgramOrderOtherMember' />
   <value enum='N' description='AgentForOtherMember' />
   <value enum='O' description='ProprietaryTransactionAffiliated' />
   <value enum='P' description='Principal' />
   <value enum='R' description='TransactionNonMember' />
   <value enum='S' description='SpecialistTrades' />
   <value enum='T' description='TransactionUnaffiliatedMember' />
   <value enum='U' description='AgencyIndexArb' />
   <value enum='W' description='AllOtherOrdersAsAgentForOtherMember' />
   <value enum='X' description='ShortExemptTransactionMemberNotAffliated' />
   <value enum='Y' description='AgencyNonAlgo' />
   <value enum='Z' description='ShortExemptTransactionNonMember' />
  </field>
  <field number='48' name='SecurityID' type='STRING' />
  <field number='49' name='SenderCompID' type='STRING' />
  <field number='50' name='SenderSubID' type='STRING' />
  <field number='52' name='SendingTime' type='UTCTIMESTAMP' />
  <field number='54' name='Side' type='CHAR'>
   <value enum='1' description='Buy' />
   <value enum='2' description='Sell' />
   <value enum='3' description='BuyMinus' />
   <value enum='4' description='SellPlus' />
   <value enum='5' description='SellShort' />
   <value enum='6' description='SellShortExempt' />
   <value enum='7' description='Undisclosed' />
   <value enum='8' description='Cross' />
   <value enum='9' description='CrossShort' />
  </field>
  <field number='55' name='Symbol' type='STRING' />
  <field number='56' name='TargetCompID' type='STRING' />
  <field number='57' name='TargetSubID' type='STRING' />
  <field number='58' name='Text' type='STRING' />
  <field number='59' name='TimeInForce' type='CHAR'>
   <value enum='0' description='Day' />
   <value enum='1' description='GoodTillCancel' />
   <value enum='2' description='AtTheOpening' />
   <value enum='3' description='ImmediateOrCancel' />
   <value enum='4' description='FillOrKill' />
   <value enum='5' description='GoodTillCrossing' />
   <value enum='6' description='GoodTillDate' />
  </field>
  <field number='60' name='TransactTime' type='UTCTIMESTAMP' />
  <field number='61' name='Urgency' type='CHAR'>
   <value enum='0' description='Normal' />
   <value enum='1' description='Flash' />
   <value enum='2' description='Background' />
  </field>
  <field number='63' name='SettlmntTyp' type='CHAR'>
   <value enum='0' description='Regular' />
   <value enum='1' description='Cash' />
   <value enum='2' description='NextDay' />
   <value enum='3' description='TPlus2' />
   <value enum='4' description='TPlus3' />
   <value enum='5' description='TPlus4' />
   <value enum='6' description='Future' />
   <value enum='7' description='WhenAndIfIssued' />
   <value enum='8' description='SellersOption' />
   <value enum='9' description='TPlus5' />
  </field>
  <field number='76' name='ExecBroker' type='STRING' />
  <field number='89' name='Signature' type='DATA' />
  <field number='90' name='SecureDataLen' type='LENGTH' />
  <field number='91' name='SecureData' type='DATA' />
  <field number='93' name='SignatureLength' type='LENGTH' />
  <field number='95' name='RawDataLength' type='LENGTH' />
  <field number='96' name='RawData' type='DATA' />
  <field number='97' name='PossResend' type='BOOLEAN'>
   <value enum='N' description='OriginalTransmission' />
   <value enum='Y' description='PossibleResend' />
  </field>
  <field number='98' name='EncryptMethod' type='INT'>
   <value enum='0' description='None' />
   <value enum='1' description='PKCS' />
   <value enum='2' description='DES' />
   <value enum='3' description='PKCSDES' />
   <value enum='4' description='PGPDES' />
   <value enum='5' description='PGPDESMD5' />
   <value enum='6' description='PEM' />
  </field>
  <field number='99' name='StopPx' type='PRICE' />
  <field number='100' name='ExDestination' type='EXCHANGE' />
  <field number='102' name='CxlRejReason' type='INT'>
   <value enum='0' description='TooLateToCancel' />
   <value enum='1' description='UnknownOrder' />
   <value enum='2' description='BrokerCredit' />
   <value enum='3' description='OrderAlreadyInPendingStatus' />
  </field>
  <field number='103' name='OrdRejReason' type='INT'>
   <value enum='0' description='BrokerCredit' />
   <value enum='1' description='UnknownSymbol' />
   <value enum='2' description='ExchangeClosed' />
   <value enum='3' description='OrderExceedsLimit' />
   <value enum='4' description='TooLateToEnter' />
   <value enum='5' description='UnknownOrder' />
   <value enum='6' description='DuplicateOrder' />
   <value enum='7' description='DuplicateOfAVerballyCommunicatedOrder' />
   <value enum='8' description='StaleOrder' />
  </field>
  <field number='108' name='HeartBtInt' type='INT' />
  <field number='109' name='ClientID' type='STRING' />
  <field number='110' name='MinQty' type='QTY' />
  <field number='111' name='MaxFloor' type='QTY' />
  <field number='112' name='TestReqID' type='STRING' />
  <field number='114' name='LocateReqd' type='BOOLEAN'>
   <value enum='N' description='No' />
   <value enum='Y' description='Yes' />
  </field>
  <field number='115' name='OnBehalfOfCompID' type='STRING' />
  <field number='116' name='OnBehalfOfSubID' type='STRING' />
  <field number='122' name='OrigSendingTime' type='UTCTIMESTAMP' />
  <field number='123' name='GapFillFlag' type='BOOLEAN'>
   <value enum='N' description='SequenceReset' />
   <value enum='Y' description='GapFillMessage' />
  </field>
  <field number='126' name='ExpireTime' type='UTCTIMESTAMP' />
  <field number='128' name='DeliverToCompID' type='STRING' />
  <field number='129' name='DeliverToSubID' type='STRING' />
  <field number='141' name='ResetSeqNumFlag' type='BOOLEAN'>
   <value enum='N' description='No' />
   <value enum='Y' description='Yes' />
  </field>
  <field number='142' name='SenderLocationID' type='STRING' />
  <field number='143' name='TargetLocationID' type='STRING' />
  <field number='144' name='OnBehalfOfLocationID' type='STRING' />
  <field number='145' name='DeliverToLocationID' type='STRING' />
  <field number='146' name='NoRelatedSym' type='INT' />
  <field number='148' name='Headline' type='STRING' />
  <field number='150' name='ExecType' type='CHAR'>
   <value enum='0' description='New' />
   <value enum='1' description='PartialFill' />
   <value enum='2' description='Fill' />
   <value enum='3' description='DoneForDay' />
   <value enum='4' description='Canceled' />
   <value enum='5' description='Replaced' />
   <value enum='6' description='PendingCancel' />
   <value enum='7' description='Stopped' />
   <value enum='8' description='Rejected' />
   <value enum='9' description='Suspended' />
   <value enum='A' description='PendingNew' />
   <value enum='B' description='Calculated' />
   <value enum='C' description='Expired' />
   <value enum='D' description='Restated' />
   <value enum='E' description='PendingReplace' />
  </field>
  <field number='151' name='LeavesQty' type='QTY' />
  <field number='167' name='SecurityType' type='STRING'>
   <value enum='?' description='Wildcard' />
   <value enum='BA' description='BankersAcceptance' />
   <value enum='CB' description='ConvertibleBond' />
   <value enum='CD' description='CertificateOfDeposit' />
   <value enum='CMO' description='CollateralizedMortgageObligation' />
   <value enum='CORP' description='CorporateBond' />
   <value enum='CP' description='CommercialPaper' />
   <value enum='CPP' description='CorporatePrivatePlacement' />
   <value enum='CS' description='CommonStock' />
   <value enum='FHA' description='FederalHousingAuthority' />
   <value enum='FHL' description='FederalHomeLoan' />
   <value enum='FN' description='FederalNationalMortgageAssociation' />
   <value enum='FOR' description='ForeignExchangeContract' />
   <value enum='FUT' description='Future' />
   <value enum='GN' description='GovernmentNationalMortgageAssociation' />
   <value enum='GOVT' description='TreasuriesAgencyDebenture' />
   <value enum='IET' description='IOETTEMortgage' />
   <value enum='MF' description='MutualFund' />
   <value enum='MIO' description='MortgageInterestOnly' />
   <value enum='MPO' description='MortgagePrincipalOnly' />
   <value enum='MPP' description='MortgagePrivatePlacement' />
   <value enum='MPT' description='MiscellaneousPassThrough' />
   <value enum='MUNI' description='MunicipalBond' />
   <value enum='NONE' description='NoSecurityType' />
   <value enum='OPT' description='Option' />
   <value enum='PS' description='PreferredStock' />
   <value enum='RP' description='RepurchaseAgreement' />
   <value enum='RVRP' description='ReverseRepurchaseAgreement' />
   <value enum='SL' description='StudentLoanMarketingAssociation' />
   <value enum='TD' description='TimeDeposit' />
   <value enum='USTB' description='USTreasuryBillOld' />
   <value enum='WAR' description='Warrant' />
   <value enum='ZOO' description='CatsTigersAndLions' />
  </field>
  <field number='207' name='SecurityExchange' type='EXCHANGE' />
  <field number='212' name='XmlDataLen' type='LENGTH' />
  <field number='213' name='XmlData' type='DATA' />
  <field number='262' name='MDReqID' type='STRING' />
  <field number='263' name='SubscriptionRequestType' type='CHAR'>
   <value enum='0' description='Snapshot' />
   <value enum='1' description='SnapshotAndUpdates' />
   <value enum='2' description='DisablePreviousSnapshot' />
  </field>
  <field number='264' name='MarketDepth' type='INT' />
  <field number='265' name='MDUpdateType' type='INT'>
   <value enum='0' description='FullRefresh' />
   <value enum='1' description='IncrementalRefresh' />
  </field>
  <field number='266' name='AggregatedBook' type='BOOLEAN'>
   <value enum='N' description='BookEntriesShouldNotBeAggregated' />
   <value enum='Y' description='BookEntriesToBeAggregated' />
  </field>
  <field number='267' name='NoMDEntryTypes' type='INT' />
  <field number='268' name='NoMDEntries' type='INT' />
  <field number='269' name='MDEntryType' type='CHAR'>
   <value enum='0' description='Bid' />
   <value enum='1' description='Offer' />
   <value enum='2' description='Trade' />
   <value enum='3' description='IndexValue' />
   <value enum='4' description='OpeningPrice' />
   <value enum='5' description='ClosingPrice' />
   <value enum='6' description='SettlementPrice' />
   <value enum='7' description='TradingSessionHighPrice' />
   <value enum='8' description='TradingSessionLowPrice' />
   <value enum='9' description='TradingSessionVWAPPrice' />
  </field>
  <field number='270' name='MDEntryPx' type='PRICE' />
  <field number='271' name='MDEntrySize' type='QTY' />
  <field number='272' name='MDEntryDate' type='UTCDATEONLY' />
  <field number='273' name='MDEntryTime' type='UTCTIMEONLY' />
  <field number='278' name='MDEntryID' type='STRING' />
  <field number='279' name='MDUpdateAction' type='CHAR'>
   <value enum='0' description='New' />
   <value enum='1' description='Change' />
   <value enum='2' description='Delete' />
  </field>
  <field number='281' name='MDReqRejReason' type='CHAR'>
   <value enum='0' description='UnknownSymbol' />
   <value enum='1' description='DuplicateMDReqID' />
   <value enum='2' description='InsufficientBandwidth' />
   <value enum='3' description='InsufficientPermissions' />
   <value enum='4' description='UnsupportedSubscriptionRequestType' />
   <value enum='5' description='UnsupportedMarketDepth' />
   <value enum='6' description='UnsupportedMDUpdateType' />
   <value enum='7' description='UnsupportedAggregatedBook' />
   <value enum='8' description='UnsupportedMDEntryType' />
  </field>
  <field number='290' name='MDEntryPositionNo' type='INT' />
  <field number='324' name='SecurityStatusReqID' type='STRING' />
  <field number='326' name='SecurityTradingStatus' type='INT'>
   <value enum='1' description='OpeningDelay' />
   <value enum='10' description='MarketOnCloseImbalanceSell' />
   <value enum='12' description='NoMarketImbalance' />
   <value enum='13' description='NoMarketOnCloseImbalance' />
   <value enum='14' description='ITSPreOpening' />
   <value enum='15' description='NewPriceIndication' />
   <value enum='16' description='TradeDisseminationTime' />
   <value enum='17' description='ReadyToTrade' />
   <value enum='18' description='NotAvailableForTrading' />
   <value enum='19' description='NotTradedOnThisMarket' />
   <value enum='2' description='TradingHalt' />
   <value enum='20' description='UnknownOrInvalid' />
   <value enum='3' description='Resume' />
   <value enum='4' description='NoOpen' />
   <value enum='5' description='PriceIndication' />
   <value enum='6' description='TradingRangeIndication' />
   <value enum='7' description='MarketImbalanceBuy' />
   <value enum='8' description='MarketImbalanceSell' />
   <value enum='9' description='MarketOnCloseImbalanceBuy' />
  </field>
  <field number='330' name='BuyVolume' type='QTY' />
  <field number='331' name='SellVolume' type='QTY' />
  <field number='332' name='HighPx' type='PRICE' />
  <field number='333' name='LowPx' type='PRICE' />
  <field number='335' name='TradSesReqID' type='STRING' />
  <field number='336' name='TradingSessionID' type='STRING' />
  <field number='340' name='TradSesStatus' type='INT'>
   <value enum='1' description='Halted' />
   <value enum='2' description='Open' />
   <value enum='3' description='Closed' />
   <value enum='4' description='PreOpen' />
   <value enum='5' description='PreClose' />
  </field>
  <field number='341' name='TradSesStartTime' type='UTCTIMESTAMP' />
  <field number='347' name='MessageEncoding' type='STRING'>
   <value enum='EUC-JP' description='EUCJP' />
   <value enum='ISO-2022-JP' description='ISO2022JP' />
   <value enum='Shift_JIS' description='ShiftJIS' />
   <value enum='UTF-8' description='UTF8' />
  </field>
  <field number='354' name='EncodedTextLen' type='LENGTH' />
  <field number='355' name='EncodedText' type='DATA' />
  <field number='369' name='LastMsgSeqNumProcessed' type='INT' />
  <field number='370' name='OnBehalfOfSendingTime' type='UTCTIMESTAMP' />
  <field number='371' name='RefTagID' type='INT' />
  <field number='372' name='RefMsgType' type='STRING' />
  <field number='373' name='SessionRejectReason' type='INT'>
   <value enum='0' description='InvalidTagNumber' />
   <value enum='1' description='RequiredTagMissing' />
   <value enum='10' description='SendingTimeAccuracyProblem' />
   <value enum='11' description='InvalidMsgType' />
   <value enum='2' description='TagNotDefinedForThisMessageType' />
   <value enum='3' description='UndefinedTag' />
   <value enum='4' description='TagSpecifiedWithoutAValue' />
   <value enum='5' description='ValueIsIncorrect' />
   <value enum='6' description='IncorrectDataFormatForValue' />
   <value enum='7' description='DecryptionProblem' />
   <value enum='8' description='SignatureProblem' />
   <value enum='9' description='CompIDProblem' />
  </field>
  <field number='378' name='ExecRestatementReason' type='INT'>
   <value enum='0' description='GTCorporateAction' />
   <value enum='1' description='GTRenewal' />
   <value enum='2' description='VerbalChange' />
   <value enum='3' description='RepricingOfOrder' />
   <value enum='4' description='BrokerOption' />
   <value enum='5' description='PartialDeclineOfOrderQty' />
  </field>
  <field number='379' name='BusinessRejectRefID' type='STRING' />
  <field number='380' name='BusinessRejectReason' type='INT'>
   <value enum='0' description='Other' />
   <value enum='1' description='UnknownID' />
   <value enum='2' description='UnknownSecurity' />
   <value enum='3' description='UnsupportedMessageType' />
   <value enum='4' description='ApplicationNotAvailable' />
   <value enum='5' description='ConditionallyRequiredFieldMissing' />
  </field>
  <field number='383' name='MaxMessageSize' type='INT' />
  <field number='384' name='NoMsgTypes' type='INT' />
  <field number='385' name='MsgDirection' type='CHAR'>
   <value enum='R' description='Receive' />
   <value enum='S' description='Send' />
  </field>
  <field number='432' name='ExpireDate' type='LOCALMKTDATE' />
  <field number='434' name='CxlRejResponseTo' type='CHAR'>
   <value enum='1' description='OrderCancelRequest' />
   <value enum='2' description='OrderCancel' />
  </field>
  <field number='8000' name='SelfMatchPreventionInstruction' type='CHAR' />
 </fields>
</fix>
