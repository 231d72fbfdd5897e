<fix type='FIX' major='4' minor='4' servicepack='0'>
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
  <group name='NoHops' required='N'>
   <field name='HopCompID' required='N' />
   <field name='HopSendingTime' required='N' />
   <field name='HopRefID' required='N' />
  </group>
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
   <field name='NextExpectedMsgSeqNum' required='N' />
   <field name='MaxMessageSize' required='N' />
   <group name='NoMsgTypes' required='N'>
    <field name='RefMsgType' required='N' />
    <field name='MsgDirection' required='N' />
   </group>
   <field name='TestMessageIndicator' required='N' />
   <field name='Username' required='N' />
   <field name='Password' required='N' />
  </message>
  <message name='NewOrderSingle' msgtype='D' msgcat='app'>
   <field name='ClOrdID' required='Y' />
   <field name='SecondaryClOrdID' required='N' />
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='N' />
    <field name='PartyIDSource' required='N' />
    <field name='PartyRole' required='N' />
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='N' />
     <field name='PartySubIDType' required='N' />
    </group>
   </group>
   <field name='Account' required='N' />
   <field name='AccountType' required='N' />
   <field name='SettlType' required='N' />
   <field name='HandlInst' required='N' />
   <field name='ExecInst' required='N' />
   <field name='MinQty' required='N' />
   <field name='MaxFloor' required='N' />
   <field name='ExDestination' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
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
   <field name='OrderCapacity' required='N' />
   <field name='OrderRestrictions' required='N' />
   <field name='Text' required='N' />
   <field name='SelfMatchPreventionInstruction' required='N' />
  </message>
  <message name='OrderCancelRequest' msgtype='F' msgcat='app'>
   <field name='OrigClOrdID' required='N' />
   <field name='OrderID' required='N' />
   <field name='ClOrdID' required='Y' />
   <field name='SecondaryClOrdID' required='N' />
   <field name='Account' required='N' />
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='N' />
    <field name='PartyIDSource' required='N' />
    <field name='PartyRole' required='N' />
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='N' />
     <field name='PartySubIDType' required='N' />
    </group>
   </group>
   <field name='Symbol' required='N' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='N' />
   <field name='TransactTime' required='N' />
   <field name='OrderQty' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='OrderCancelReplaceRequest' msgtype='G' msgcat='app'>
   <field name='OrderID' required='N' />
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='N' />
    <field name='PartyIDSource' required='N' />
    <field name='PartyRole' required='N' />
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='N' />
     <field name='PartySubIDType' required='N' />
    </group>
   </group>
   <field name='OrigClOrdID' required='Y' />
   <field name='ClOrdID' required='Y' />
   <field name='SecondaryClOrdID' required='N' />
   <field name='Account' required='N' />
   <field name='AccountType' required='N' />
   <field name='SettlType' required='N' />
   <field name='HandlInst' required='N' />
   <field name='ExecInst' required='N' />
   <field name='MinQty' required='N' />
   <field name='MaxFloor' required='N' />
   <field name='ExDestination' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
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
   <field name='OrderCapacity' required='N' />
   <field name='OrderRestrictions' required='N' />
   <field name='Text' required='N' />
   <field name='LocateReqd' required='N' />
   <field name='SelfMatchPreventionInstruction' required='N' />
  </message>
  <message name='OrderMassCancelRequest' msgtype='q' msgcat='app'>
   <field name='ClOrdID' required='Y' />
   <field name='SecondaryClOrdID' required='N' />
   <field name='MassCancelRequestType' required='Y' />
   <field name='Symbol' required='N' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='N' />
   <field name='TransactTime' required='N' />
   <field name='Text' required='N' />
  </message>
  <message name='OrderStatusRequest' msgtype='H' msgcat='app'>
   <field name='OrderID' required='N' />
   <field name='ClOrdID' required='Y' />
   <field name='SecondaryClOrdID' required='N' />
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='N' />
    <field name='PartyIDSource' required='N' />
    <field name='PartyRole' required='N' />
    <group name='NoPartySubIDs' required='N'>
     <field name='PartySubID' required='N' />
     <field name='PartySubIDType' required='N' />
    </group>
   </group>
   <field name='OrdStatusReqID' required='N' />
   <field name='Account' required='N' />
   <field name='Symbol' required='Y' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='Y' />
  </message>
  <message name='OrderMassStatusRequest' msgtype='AF' msgcat='app'>
   <field name='MassStatusReqID' required='Y' />
   <field name='MassStatusReqType' required='Y' />
   <field name='Account' required='N' />
   <field name='Symbol' required='N' />
   <field name='SecurityID' required='N' />
   <field name='SecurityIDSource' required='N' />
   <field name='SecurityType' required='N' />
   <field name='SecurityExchange' required='N' />
   <field name='Side' required='N' />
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
    <field name='SecurityIDSource' required='N' />
    <field name='SecurityType' required='N' />
    <field name='SecurityExchange' required='N' />
   </group>
  </message>
  <message name='SecurityListRequest' msgtype='x' msgcat='app'>
   <field name='SecurityReqID' required='Y' />
   <field name='SecurityListRequestType' required='Y' />
   <field name='Symbol' required='N' />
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
   <field name='SecondaryExecID' required='N' />
   <field name='ClOrdID' required='N' />
   <field name='OrigClOrdID' required='N' />
   <field name='OrdStatusReqID' required='N' />
   <field name='MassStatusReqID' required='N' />
   <field name='TotNumReports' required='N' />
   <field name='LastRptRequested' required='N' />
   <group name='NoPartyIDs' required='N'>
    <field name='PartyID' required='N' />
    <field name='PartyIDSource' required='N' />
    <field name='PartyRole' required='N' />
   </group>
   <field name='ExecID' required='Y' />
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
   <field name='LastQty' required='N' />
   <field name='LastPx' required='N' />
   <field name='LeavesQty' required='Y' />
   <field name='CumQty' required='Y' />
   <field name='AvgPx' required='Y' />
   <field name='TransactTime' required='N' />
   <field name='Text' required='N' />
   <field name='LastLiquidityInd' required='N' />
   <field name='CopyMsgIndicator' required='N' />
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
  <message name='OrderMassCancelReport' msgtype='r' msgcat='app'>
   <field name='ClOrdID' required='N' />
   <field name='OrderID' required='Y' />
   <field name='MassCancelRequestType' required='Y' />
   <field name='MassCancelResponse' required='Y' />
   <field name='MassCancelRejectReason' required='N' />
   <field name='TotalAffectedOrders' required='N' />
   <field name='TransactTime' required='N' />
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
  <message name='SecurityList' msgtype='y' msgcat='app'>
   <field name='SecurityReqID' required='Y' />
   <field name='SecurityResponseID' required='Y' />
   <field name='SecurityRequestResult' required='Y' />
   <field name='TotNoRelatedSym' required='N' />
   <field name='LastFragment' required='N' />
   <group name='NoRelatedSym' required='N'>
    <field name='Symbol' required='N' />
    <field name='SecurityID' required='N' />
    <field name='SecurityIDSource' required='N' />
    <field name='SecurityDesc' required='N' />
    <field name='EncodedSecurityDescLen' required='N' />
    <field name='EncodedSecurityDesc' required='N' />
    <group name='NoInstrAttrib' required='N'>
     <field name='InstrAttribType' required='N' />
     <field name='InstrAttribValue' required='N' />
    </group>
    <field name='Currency' required='N' />
    <field name='RoundLot' required='N' />
    <field name='MinTradeVol' required='N' />
   </group>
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
   <field name='Text' required='N' />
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
   <group name='NoLinesOfText' required='Y'>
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
  <field number='7' name='BeginSeqNo' type='SEQNUM' />
  <field number='8' name='BeginString' type='STRING' />
  <field number='9' name='BodyLength' type='LENGTH' />
  <field number='10' name='CheckSum' type='STRING' />
  <field number='11' name='ClOrdID' type='STRING' />
  <field number='14' name='CumQty' type='QTY' />
  <field number='15' name='Currency' type='CURRENCY' />
  <field number='16' name='EndSeqNo' type='SEQNUM' />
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
   <value enum='H' description='ReinstateOnSystemFailure' />
   <value enum='I' description='InstitutionsOnly' />
   <value enum='J' description='ReinstateOnTradingHalt' />
   <value enum='K' description='CancelOnTradingHalt' />
   <value enum='L' description='LastPeg' />
   <value enum='M' description='MidPricePeg' />
   <value enum='N' description='NonNegotiable' />
   <value enum='O' description='OpeningPeg' />
   <value enum='P' description='MarketPeg' />
   <value enum='Q' description='CancelOnSystemFailure' />
   <value enum='R' description='PrimaryPeg' />
   <value enum='S' description='Suspend' />
   <value enum='T' description='FixedPegToLocalBestBidOrOfferAtTimeOfOrder' />
   <value enum='U' description='CustomerDisplayInstruction' />
   <value enum='V' description='Netting' />
   <value enum='W' description='PegToVWAP' />
   <value enum='X' description='TradeAlong' />
   <value enum='Y' description='TryToStop' />
   <value enum='Z' description='CancelIfNotBest' />
   <value enum='a' description='TrailingStopPeg' />
   <value enum='b' description='StrictLimit' />
   <value enum='c' description='IgnorePriceValidityChecks' />
   <value enum='d' description='PegToLimitPrice' />
   <value enum='e' description='WorkToTargetStrategy' />
  </field>
  <field number='19' name='ExecRefID' type='STRING' />
  <field number='21' name='HandlInst' type='CHAR'>
   <value enum='1' description='AutomatedExecutionNoIntervention' />
   <value enum='2' description='AutomatedExecutionInterventionOK' />
   <value enum='3' description='ManualOrder' />
  </field>
  <field number='22' name='SecurityIDSource' type='STRING'>
   <value enum='1' description='CUSIP' />
   <value enum='2' description='SEDOL' />
   <value enum='3' description='QUIK' />
   <value enum='4' description='ISINNumber' />
   <value enum='5' description='RICCode' />
   <value enum='6' description='ISOCurrencyCode' />
   <value enum='7' description='ISOCountryCode' />
   <value enum='8' description='ExchangeSymbol' />
   <value enum='9' description='ConsolidatedTapeAssociation' />
   <value enum='A' description='BloombergSymbol' />
   <value enum='B' description='Wertpapier' />
   <value enum='C' description='Dutch' />
   <value enum='D' description='Valoren' />
   <value enum='E' description='Sicovam' />
   <value enum='F' description='Belgian' />
   <value enum='G' description='Common' />
   <value enum='H' description='ClearingHouse' />
   <value enum='I' description='ISDAFpMLSpecification' />
   <value enum='J' description='OptionPriceReportingAuthority' />
  </field>
  <field number='31' name='LastPx' type='PRICE' />
  <field number='32' name='LastQty' type='QTY' />
  <field number='33' name='NoLinesOfText' type='NUMINGROUP' />
  <field number='34' name='MsgSeqNum' type='SEQNUM' />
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
   <value enum='AA' description='DerivativeSecurityList' />
   <value enum='AB' description='NewOrderMultileg' />
   <value enum='AC' description='MultilegOrderCancelReplace' />
   <value enum='AD' description='TradeCaptureReportRequest' />
   <value enum='AE' description='TradeCaptureReport' />
   <value enum='AF' description='OrderMassStatusRequest' />
   <value enum='AG' description='QuoteRequestReject' />
   <value enum='AH' description='RFQRequest' />
   <value enum='AI' description='QuoteStatusReport' />
   <value enum='AJ' description='QuoteResponse' />
   <value enum='AK' description='Confirmation' />
   <value enum='AL' description='PositionMaintenanceRequest' />
   <value enum='AM' description='PositionMaintenanceReport' />
   <value enum='AN' description='RequestForPositions' />
   <value enum='AO' description='RequestForPositionsAck' />
   <value enum='AP' description='PositionReport' />
   <value enum='AQ' description='TradeCaptureReportRequestAck' />
   <value enum='AR' description='TradeCaptureReportAck' />
   <value enum='AS' description='AllocationReport' />
   <value enum='AT' description='AllocationReportAck' />
   <value enum='AU' description='ConfirmationAck' />
   <value enum='AV' description='SettlementInstructionRequest' />
   <value enum='AW' description='AssignmentReport' />
   <value enum='AX' description='CollateralRequest' />
   <value enum='AY' description='CollateralAssignment' />
   <value enum='AZ' description='CollateralResponse' />
   <value enum='B' description='News' />
   <value enum='BA' description='CollateralReport' />
   <value enum='BB' description='CollateralInquiry' />
   <value enum='BC' description='NetworkCounterpartySystemStatusRequest' />
   <value enum='BD' description='NetworkCounterpartySystemStatusResponse' />
   <value enum='BE' description='UserRequest' />
   <value enum='BF' description='UserResponse' />
   <value enum='BG' description='CollateralInquiryAck' />
   <value enum='BH' description='ConfirmationRequest' />
   <value enum='C' description='Email' />
   <value enum='D' description='NewOrderSingle' />
   <value enum='E' description='NewOrderList' />
   <value enum='F' description='OrderCancelRequest' />
   <value enum='G' description='OrderCancelReplaceRequest' />
   <value enum='H' description='OrderStatusRequest' />
   <value enum='J' description='AllocationInstruction' />
   <value enum='K' description='ListCancelRequest' />
   <value enum='L' description='ListExecute' />
   <value enum='M' description='ListStatusRequest' />
   <value enum='N' description='ListStatus' />
   <value enum='P' description='AllocationInstructionAck' />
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
   <value enum='b' description='MassQuoteAcknowledgement' />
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
   <value enum='n' description='XMLNonFIX' />
   <value enum='o' description='RegistrationInstructions' />
   <value enum='p' description='RegistrationInstructionsResponse' />
   <value enum='q' description='OrderMassCancelRequest' />
   <value enum='r' description='OrderMassCancelReport' />
   <value enum='s' description='NewOrderCross' />
   <value enum='t' description='CrossOrderCancelReplaceRequest' />
   <value enum='u' description='CrossOrderCancelRequest' />
   <value enum='v' description='SecurityTypeRequest' />
   <value enum='w' description='SecurityTypes' />
   <value enum='x' description='SecurityListRequest' />
   <value enum='y' description='SecurityList' />
   <value enum='z' description='DerivativeSecurityListRequest' />
  </field>
  <field number='36' name='NewSeqNo' type='SEQNUM' />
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
   <value enum='6' description='WithOrWithout' />
   <value enum='7' description='LimitOrBetter' />
   <value enum='8' description='LimitWithOrWithout' />
   <value enum='9' description='OnBasis' />
   <value enum='D' description='PreviouslyQuoted' />
   <value enum='E' description='PreviouslyIndicated' />
   <value enum='G' description='ForexSwap' />
   <value enum='I' description='Funari' />
   <value enum='J' description='MarketIfTouched' />
   <value enum='K' description='MarketWithLeftOverAsLimit' />
   <value enum='L' description='PreviousFundValuationPoint' />
   <value enum='M' description='NextFundValuationPoint' />
   <value enum='P' description='Pegged' />
  </field>
  <field number='41' name='OrigClOrdID' type='STRING' />
  <field number='43' name='PossDupFlag' type='BOOLEAN'>
   <value enum='N' description='OriginalTransmission' />
   <value enum='Y' description='PossibleDuplicate' />
  </field>
  <field number='44' name='Price' type='PRICE' />
  <field number='45' name='RefSeqNum' type='SEQNUM' />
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
   <value enum='A' description='CrossShortExempt' />
   <value enum='B' description='AsDefined' />
   <value enum='C' description='Opposite' />
   <value enum='D' description='Subscribe' />
   <value enum='E' description='Redeem' />
   <value enum='F' description='Lend' />
   <value enum='G' description='Borrow' />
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
   <value enum='7' description='AtTheClose' />
  </field>
  <field number='60' name='TransactTime' type='UTCTIMESTAMP' />
  <field number='61' name='Urgency' type='CHAR'>
   <value enum='0' description='Normal' />
   <value enum='1' description='Flash' />
   <value enum='2' description='Background' />
  </field>
  <field number='63' name='SettlType' type='CHAR'>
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
   <value enum='4' description='UnableToProcessOrderMassCancelRequest' />
   <value enum='5' description='OrigOrdModTime' />
   <value enum='6' description='DuplicateClOrdID' />
   <value enum='99' description='Other' />
  </field>
  <field number='103' name='OrdRejReason' type='INT'>
   <value enum='0' description='BrokerCredit' />
   <value enum='1' description='UnknownSymbol' />
   <value enum='10' description='InvalidInvestorID' />
   <value enum='11' description='UnsupportedOrderCharacteristic' />
   <value enum='12' description='SurveillanceOption' />
   <value enum='13' description='IncorrectQuantity' />
   <value enum='14' description='IncorrectAllocatedQuantity' />
   <value enum='15' description='UnknownAccount' />
   <value enum='2' description='ExchangeClosed' />
   <value enum='3' description='OrderExceedsLimit' />
   <value enum='4' description='TooLateToEnter' />
   <value enum='5' description='UnknownOrder' />
   <value enum='6' description='DuplicateOrder' />
   <value enum='7' description='DuplicateOfAVerballyCommunicatedOrder' />
   <value enum='8' description='StaleOrder' />
   <value enum='9' description='TradeAlongRequired' />
   <value enum='99' description='Other' />
  </field>
  <field number='107' name='SecurityDesc' type='STRING' />
  <field number='108' name='HeartBtInt' type='INT' />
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
  <field number='146' name='NoRelatedSym' type='NUMINGROUP' />
  <field number='148' name='Headline' type='STRING' />
  <field number='150' name='ExecType' type='CHAR'>
   <value enum='0' description='New' />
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
   <value enum='F' description='Trade' />
   <value enum='G' description='TradeCorrect' />
   <value enum='H' description='TradeCancel' />
   <value enum='I' description='OrderStatus' />
  </field>
  <field number='151' name='LeavesQty' type='QTY' />
  <field number='167' name='SecurityType' type='STRING'>
   <value enum='ABS' description='AssetBackedSecurities' />
   <value enum='AMENDED' description='Amended' />
   <value enum='AN' description='OtherAnticipationNotes' />
   <value enum='BA' description='BankersAcceptance' />
   <value enum='BN' description='BankNotes' />
   <value enum='BOX' description='BillOfExchanges' />
   <value enum='BRADY' description='BradyBond' />
   <value enum='BRIDGE' description='BridgeLoan' />
   <value enum='BUYSELL' description='BuySellback' />
   <value enum='CB' description='ConvertibleBond' />
   <value enum='CD' description='CertificateOfDeposit' />
   <value enum='CL' description='CallLoans' />
   <value enum='CMBS' description='Corp' />
   <value enum='CMO' description='CollateralizedMortgageObligation' />
   <value enum='COFO' description='CertificateOfObligation' />
   <value enum='COFP' description='CertificateOfParticipation' />
   <value enum='CORP' description='CorporateBond' />
   <value enum='CP' description='CommercialPaper' />
   <value enum='CPP' description='CorporatePrivatePlacement' />
   <value enum='CS' description='CommonStock' />
   <value enum='DEFLTED' description='Defaulted' />
   <value enum='DINP' description='DebtorInPossession' />
   <value enum='DN' description='DepositNotes' />
   <value enum='DUAL' description='DualCurrency' />
   <value enum='EUCD' description='EuroCertificateOfDeposit' />
   <value enum='EUCORP' description='EuroCorporateBond' />
   <value enum='EUCP' description='EuroCommercialPaper' />
   <value enum='EUSOV' description='EuroSovereigns' />
   <value enum='EUSUPRA' description='EuroSupranationalCoupons' />
   <value enum='FAC' description='FederalAgencyCoupon' />
   <value enum='FADN' description='FederalAgencyDiscountNote' />
   <value enum='FOR' description='ForeignExchangeContract' />
   <value enum='FORWARD' description='Forward' />
   <value enum='FUT' description='Future' />
   <value enum='GO' description='GeneralObligationBonds' />
   <value enum='IET' description='IOETTEMortgage' />
   <value enum='LOFC' description='LetterOfCredit' />
   <value enum='LQN' description='LiquidityNote' />
   <value enum='MATURED' description='Matured' />
   <value enum='MBS' description='MortgageBackedSecurities' />
   <value enum='MF' description='MutualFund' />
   <value enum='MIO' description='MortgageInterestOnly' />
   <value enum='MLEG' description='MultilegInstrument' />
   <value enum='MPO' description='MortgagePrincipalOnly' />
   <value enum='MPP' description='MortgagePrivatePlacement' />
   <value enum='MPT' description='MiscellaneousPassThrough' />
   <value enum='MT' description='MandatoryTender' />
   <value enum='MTN' description='MediumTermNotes' />
   <value enum='NONE' description='NoSecurityType' />
   <value enum='ONITE' description='Overnight' />
   <value enum='OPT' description='Option' />
   <value enum='PEF' description='PrivateExportFunding' />
   <value enum='PFAND' description='Pfandbriefe' />
   <value enum='PN' description='PromissoryNote' />
   <value enum='PS' description='PreferredStock' />
   <value enum='PZFJ' description='PlazosFijos' />
   <value enum='RAN' description='RevenueAnticipationNote' />
   <value enum='REPLACD' description='Replaced' />
   <value enum='REPO' description='Repurchase' />
   <value enum='RETIRED' description='Retired' />
   <value enum='REV' description='RevenueBonds' />
   <value enum='RVLV' description='RevolverLoan' />
   <value enum='RVLVTRM' description='Revolver' />
   <value enum='SECLOAN' description='SecuritiesLoan' />
   <value enum='SECPLEDGE' description='SecuritiesPledge' />
   <value enum='SPCLA' description='SpecialAssessment' />
   <value enum='SPCLO' description='SpecialObligation' />
   <value enum='SPCLT' description='SpecialTax' />
   <value enum='STN' description='ShortTermLoanNote' />
   <value enum='STRUCT' description='StructuredNotes' />
   <value enum='SUPRA' description='USDSupranationalCoupons' />
   <value enum='SWING' description='SwingLineFacility' />
   <value enum='TAN' description='TaxAnticipationNote' />
   <value enum='TAXA' description='TaxAllocation' />
   <value enum='TBA' description='ToBeAnnounced' />
   <value enum='TBILL' description='USTreasuryBill' />
   <value enum='TBOND' description='USTreasuryBond' />
   <value enum='TCAL' description='PrincipalStripOfACallableBondOrNote' />
   <value enum='TD' description='TimeDeposit' />
   <value enum='TECP' description='TaxExemptCommercialPaper' />
   <value enum='TERM' description='TermLoan' />
   <value enum='TINT' description='InterestStripFromAnyBondOrNote' />
   <value enum='TIPS' description='TreasuryInflationProtectedSecurities' />
   <value enum='TNOTE' description='USTreasuryNote' />
   <value enum='TPRN' description='PrincipalStripFromANonCallableBondOrNote' />
   <value enum='TRAN' description='TaxRevenueAnticipationNote' />
   <value enum='UST' description='USTreasuryNoteOld' />
   <value enum='USTB' description='USTreasuryBillOld' />
   <value enum='VRDN' description='VariableRateDemandNote' />
   <value enum='WAR' description='Warrant' />
   <value enum='WITHDRN' description='Withdrawn' />
   <value enum='XCN' description='ExtendedCommNote' />
   <value enum='XLINKD' description='IndexedLinked' />
   <value enum='YANK' description='YankeeCorporateBond' />
   <value enum='YCD' description='YankeeCertificateOfDeposit' />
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
  <field number='267' name='NoMDEntryTypes' type='NUMINGROUP' />
  <field number='268' name='NoMDEntries' type='NUMINGROUP' />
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
   <value enum='A' description='Imbalance' />
   <value enum='B' description='TradeVolume' />
   <value enum='C' description='OpenInterest' />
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
   <value enum='9' description='UnsupportedTradingSessionID' />
   <value enum='A' description='UnsupportedScope' />
   <value enum='B' description='UnsupportedOpenCloseSettleFlag' />
   <value enum='C' description='UnsupportedMDImplicitDelete' />
  </field>
  <field number='290' name='MDEntryPositionNo' type='INT' />
  <field number='320' name='SecurityReqID' type='STRING' />
  <field number='322' name='SecurityResponseID' type='STRING' />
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
   <value enum='21' description='PreOpen' />
   <value enum='22' description='OpeningRotation' />
   <value enum='23' description='FastMarket' />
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
   <value enum='0' description='Unknown' />
   <value enum='1' description='Halted' />
   <value enum='2' description='Open' />
   <value enum='3' description='Closed' />
   <value enum='4' description='PreOpen' />
   <value enum='5' description='PreClose' />
   <value enum='6' description='RequestRejected' />
  </field>
  <field number='341' name='TradSesStartTime' type='UTCTIMESTAMP' />
  <field number='347' name='MessageEncoding' type='STRING'>
   <value enum='EUC-JP' description='EUCJP' />
   <value enum='ISO-2022-JP' description='ISO2022JP' />
   <value enum='Shift_JIS' description='ShiftJIS' />
   <value enum='UTF-8' description='UTF8' />
  </field>
  <field number='350' name='EncodedSecurityDescLen' type='LENGTH' />
  <field number='351' name='EncodedSecurityDesc' type='DATA' />
  <field number='354' name='EncodedTextLen' type='LENGTH' />
  <field number='355' name='EncodedText' type='DATA' />
  <field number='369' name='LastMsgSeqNumProcessed' type='SEQNUM' />
  <field number='371' name='RefTagID' type='INT' />
  <field number='372' name='RefMsgType' type='STRING'>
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
   <value enum='AA' description='DerivativeSecurityList' />
   <value enum='AB' description='NewOrderMultileg' />
   <value enum='AC' description='MultilegOrderCancelReplace' />
   <value enum='AD' description='TradeCaptureReportRequest' />
   <value enum='AE' description='TradeCaptureReport' />
   <value enum='AF' description='OrderMassStatusRequest' />
   <value enum='AG' description='QuoteRequestReject' />
   <value enum='AH' description='RFQRequest' />
   <value enum='AI' description='QuoteStatusReport' />
   <value enum='AJ' description='QuoteResponse' />
   <value enum='AK' description='Confirmation' />
   <value enum='AL' description='PositionMaintenanceRequest' />
   <value enum='AM' description='PositionMaintenanceReport' />
   <value enum='AN' description='RequestForPositions' />
   <value enum='AO' description='RequestForPositionsAck' />
   <value enum='AP' description='PositionReport' />
   <value enum='AQ' description='TradeCaptureReportRequestAck' />
   <value enum='AR' description='TradeCaptureReportAck' />
   <value enum='AS' description='AllocationReport' />
   <value enum='AT' description='AllocationReportAck' />
   <value enum='AU' description='ConfirmationAck' />
   <value enum='AV' description='SettlementInstructionRequest' />
   <value enum='AW' description='AssignmentReport' />
   <value enum='AX' description='CollateralRequest' />
   <value enum='AY' description='CollateralAssignment' />
   <value enum='AZ' description='CollateralResponse' />
   <value enum='B' description='News' />
   <value enum='BA' description='CollateralReport' />
   <value enum='BB' description='CollateralInquiry' />
   <value enum='BC' description='NetworkCounterpartySystemStatusRequest' />
   <value enum='BD' description='NetworkCounterpartySystemStatusResponse' />
   <value enum='BE' description='UserRequest' />
   <value enum='BF' description='UserResponse' />
   <value enum='BG' description='CollateralInquiryAck' />
   <value enum='BH' description='ConfirmationRequest' />
   <value enum='C' description='Email' />
   <value enum='D' description='NewOrderSingle' />
   <value enum='E' description='NewOrderList' />
   <value enum='F' description='OrderCancelRequest' />
   <value enum='G' description='OrderCancelReplaceRequest' />
   <value enum='H' description='OrderStatusRequest' />
   <value enum='J' description='AllocationInstruction' />
   <value enum='K' description='ListCancelRequest' />
   <value enum='L' description='ListExecute' />
   <value enum='M' description='ListStatusRequest' />
   <value enum='N' description='ListStatus' />
   <value enum='P' description='AllocationInstructionAck' />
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
   <value enum='b' description='MassQuoteAcknowledgement' />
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
   <value enum='n' description='XMLNonFIX' />
   <value enum='o' description='RegistrationInstructions' />
   <value enum='p' description='RegistrationInstructionsResponse' />
   <value enum='q' description='OrderMassCancelRequest' />
   <value enum='r' description='OrderMassCancelReport' />
   <value enum='s' description='NewOrderCross' />
   <value enum='t' description='CrossOrderCancelReplaceRequest' />
   <value enum='u' description='CrossOrderCancelRequest' />
   <value enum='v' description='SecurityTypeRequest' />
   <value enum='w' description='SecurityTypes' />
   <value enum='x' description='SecurityListRequest' />
   <value enum='y' description='SecurityList' />
   <value enum='z' description='DerivativeSecurityListRequest' />
  </field>
  <field number='373' name='SessionRejectReason' type='INT'>
   <value enum='0' description='InvalidTagNumber' />
   <value enum='1' description='RequiredTagMissing' />
   <value enum='10' description='SendingTimeAccuracyProblem' />
   <value enum='11' description='InvalidMsgType' />
   <value enum='12' description='XMLValidationError' />
   <value enum='13' description='TagAppearsMoreThanOnce' />
   <value enum='14' description='TagSpecifiedOutOfRequiredOrder' />
   <value enum='15' description='RepeatingGroupFieldsOutOfOrder' />
   <value enum='16' description='IncorrectNumInGroupCountForRepeatingGroup' />
   <value enum='17' description='Non' />
   <value enum='2' description='TagNotDefinedForThisMessageType' />
   <value enum='3' description='UndefinedTag' />
   <value enum='4' description='TagSpecifiedWithoutAValue' />
   <value enum='5' description='ValueIsIncorrect' />
   <value enum='6' description='IncorrectDataFormatForValue' />
   <value enum='7' description='DecryptionProblem' />
   <value enum='8' description='SignatureProblem' />
   <value enum='9' description='CompIDProblem' />
   <value enum='99' description='Other' />
  </field>
  <field number='378' name='ExecRestatementReason' type='INT'>
   <value enum='0' description='GTCorporateAction' />
   <value enum='1' description='GTRenewal' />
   <value enum='10' description='WarehouseRecap' />
   <value enum='2' description='VerbalChange' />
   <value enum='3' description='RepricingOfOrder' />
   <value enum='4' description='BrokerOption' />
   <value enum='5' description='PartialDeclineOfOrderQty' />
   <value enum='6' description='CancelOnTradingHalt' />
   <value enum='7' description='CancelOnSystemFailure' />
   <value enum='8' description='Market' />
   <value enum='9' description='Canceled' />
   <value enum='99' description='Other' />
  </field>
  <field number='379' name='BusinessRejectRefID' type='STRING' />
  <field number='380' name='BusinessRejectReason' type='INT'>
   <value enum='0' description='Other' />
   <value enum='1' description='UnknownID' />
   <value enum='2' description='UnknownSecurity' />
   <value enum='3' description='UnsupportedMessageType' />
   <value enum='4' description='ApplicationNotAvailable' />
   <value enum='5' description='ConditionallyRequiredFieldMissing' />
   <value enum='6' description='NotAuthorized' />
   <value enum='7' description='DeliverToFirmNotAvailableAtThisTime' />
  </field>
  <field number='383' name='MaxMessageSize' type='LENGTH' />
  <field number='384' name='NoMsgTypes' type='NUMINGROUP' />
  <field number='385' name='MsgDirection' type='CHAR'>
   <value enum='R' description='Receive' />
   <value enum='S' description='Send' />
  </field>
  <field number='393' name='TotNoRelatedSym' type='INT' />
  <field number='432' name='ExpireDate' type='LOCALMKTDATE' />
  <field number='434' name='CxlRejResponseTo' type='CHAR'>
   <value enum='1' description='OrderCancelRequest' />
   <value enum='2' description='OrderCancel' />
  </field>
  <field number='447' name='PartyIDSource' type='CHAR'>
   <value enum='1' description='KoreanInvestorID' />
   <value enum='2' description='TaiwaneseForeignInvestorID' />
   <value enum='3' description='TaiwaneseTradingAcct' />
   <value enum='4' description='MalaysianCentralDepository' />
   <value enum='5' description='ChineseInvestorID' />
   <value enum='6' description='UKNationalInsuranceOrPensionNumber' />
   <value enum='7' description='USSocialSecurityNumber' />
   <value enum='8' description='USEmployerOrTaxIDNumber' />
   <value enum='9' description='AustralianBusinessNumber' />
   <value enum='A' description='AustralianTaxFileNumber' />
   <value enum='B' description='BIC' />
   <value enum='C' description='GeneralIdentifier' />
   <value enum='D' description='Proprietary' />
   <value enum='E' description='ISOCountryCode' />
   <value enum='F' description='SettlementEntityLocation' />
   <value enum='G' description='MIC' />
   <value enum='H' description='CSDParticipant' />
   <value enum='I' description='ISITCAcronym' />
  </field>
  <field number='448' name='PartyID' type='STRING' />
  <field number='452' name='PartyRole' type='INT'>
   <value enum='1' description='ExecutingFirm' />
   <value enum='10' description='SettlementLocation' />
   <value enum='11' description='OrderOriginationTrader' />
   <value enum='12' description='ExecutingTrader' />
   <value enum='13' description='OrderOriginationFirm' />
   <value enum='14' description='GiveupClearingFirm' />
   <value enum='15' description='CorrespondantClearingFirm' />
   <value enum='16' description='ExecutingSystem' />
   <value enum='17' description='ContraFirm' />
   <value enum='18' description='ContraClearingFirm' />
   <value enum='19' description='SponsoringFirm' />
   <value enum='2' description='BrokerOfCredit' />
   <value enum='20' description='UnderlyingContraFirm' />
   <value enum='21' description='ClearingOrganization' />
   <value enum='22' description='Exchange' />
   <value enum='24' description='CustomerAccount' />
   <value enum='25' description='CorrespondentClearingOrganization' />
   <value enum='26' description='CorrespondentBroker' />
   <value enum='27' description='Buyer' />
   <value enum='28' description='Custodian' />
   <value enum='29' description='Intermediary' />
   <value enum='3' description='ClientID' />
   <value enum='30' description='Agent' />
   <value enum='31' description='SubCustodian' />
   <value enum='32' description='Beneficiary' />
   <value enum='33' description='InterestedParty' />
   <value enum='34' description='RegulatoryBody' />
   <value enum='35' description='LiquidityProvider' />
   <value enum='36' description='EnteringTrader' />
   <value enum='37' description='ContraTrader' />
   <value enum='38' description='PositionAccount' />
   <value enum='4' description='ClearingFirm' />
   <value enum='5' description='InvestorID' />
   <value enum='6' description='IntroducingFirm' />
   <value enum='7' description='EnteringFirm' />
   <value enum='8' description='Locate' />
   <value enum='9' description='FundManagerClientID' />
  </field>
  <field number='453' name='NoPartyIDs' type='NUMINGROUP' />
  <field number='464' name='TestMessageIndicator' type='BOOLEAN'>
   <value enum='N' description='False' />
   <value enum='Y' description='True' />
  </field>
  <field number='523' name='PartySubID' type='STRING' />
  <field number='526' name='SecondaryClOrdID' type='STRING' />
  <field number='527' name='SecondaryExecID' type='STRING' />
  <field number='528' name='OrderCapacity' type='CHAR'>
   <value enum='A' description='Agency' />
   <value enum='G' description='Proprietary' />
   <value enum='I' description='Individual' />
   <value enum='P' description='Principal' />
   <value enum='R' description='RisklessPrincipal' />
   <value enum='W' description='AgentForOtherMember' />
  </field>
  <field number='529' name='OrderRestrictions' type='MULTIPLEVALUESTRING'>
   <value enum='1' description='ProgramTrade' />
   <value enum='2' description='IndexArbitrage' />
   <value enum='3' description='NonIndexArbitrage' />
   <value enum='4' description='CompetingMarketMaker' />
   <value enum='5' description='ActingAsMarketMakerOrSpecialistInSecurity' />
   <value enum='6' description='ActingAsMarketMakerOrSpecialistInUnderlying' />
   <value enum='7' description='ForeignEntity' />
   <value enum='8' description='ExternalMarketParticipant' />
   <value enum='9' description='ExternalInterConnectedMarketLinkage' />
   <value enum='A' description='RisklessArbitrage' />
  </field>
  <field number='530' name='MassCancelRequestType' type='CHAR'>
   <value enum='1' description='CancelOrdersForASecurity' />
   <value enum='2' description='CancelOrdersForAnUnderlyingSecurity' />
   <value enum='3' description='CancelOrdersForAProduct' />
   <value enum='4' description='CancelOrdersForACFICode' />
   <value enum='5' description='CancelOrdersForASecurityType' />
   <value enum='6' description='CancelOrdersForATradingSession' />
   <value enum='7' description='CancelAllOrders' />
  </field>
  <field number='531' name='MassCancelResponse' type='CHAR'>
   <value enum='0' description='CancelRequestRejected' />
   <value enum='1' description='CancelOrdersForASecurity' />
   <value enum='2' description='CancelOrdersForAnUnderlyingSecurity' />
   <value enum='3' description='CancelOrdersForAProduct' />
   <value enum='4' description='CancelOrdersForACFICode' />
   <value enum='5' description='CancelOrdersForASecurityType' />
   <value enum='6' description='CancelOrdersForATradingSession' />
   <value enum='7' description='CancelAllOrders' />
  </field>
  <field number='532' name='MassCancelRejectReason' type='INT'>
   <value enum='0' description='MassCancelNotSupported' />
   <value enum='1' description='InvalidOrUnknownSecurity' />
   <value enum='2' description='InvalidOrUnkownUnderlyingSecurity' />
   <value enum='3' description='InvalidOrUnknownProduct' />
   <value enum='4' description='InvalidOrUnknownCFICode' />
   <value enum='5' description='InvalidOrUnknownSecurityType' />
   <value enum='6' description='InvalidOrUnknownTradingSession' />
   <value enum='99' description='Other' />
  </field>
  <field number='533' name='TotalAffectedOrders' type='INT' />
  <field number='553' name='Username' type='STRING' />
  <field number='554' name='Password' type='STRING' />
  <field number='559' name='SecurityListRequestType' type='INT'>
   <value enum='0' description='Symbol' />
   <value enum='1' description='SecurityTypeAnd' />
   <value enum='2' description='Product' />
   <value enum='3' description='TradingSessionID' />
   <value enum='4' description='AllSecurities' />
  </field>
  <field number='560' name='SecurityRequestResult' type='INT'>
   <value enum='0' description='ValidRequest' />
   <value enum='1' description='InvalidOrUnsupportedRequest' />
   <value enum='2' description='NoInstrumentsFound' />
   <value enum='3' description='NotAuthorizedToRetrieveInstrumentData' />
   <value enum='4' description='InstrumentDataTemporarilyUnavailable' />
   <value enum='5' description='RequestForInstrumentDataNotSupported' />
  </field>
  <field number='561' name='RoundLot' type='QTY' />
  <field number='562' name='MinTradeVol' type='QTY' />
  <field number='581' name='AccountType' type='INT'>
   <value enum='1' description='CarriedCustomerSide' />
   <value enum='2' description='CarriedNonCustomerSide' />
   <value enum='3' description='HouseTrader' />
   <value enum='4' description='FloorTrader' />
   <value enum='6' description='CarriedNonCustomerSideCrossMargined' />
   <value enum='7' description='HouseTraderCrossMargined' />
   <value enum='8' description='JointBackOfficeAccount' />
  </field>
  <field number='584' name='MassStatusReqID' type='STRING' />
  <field number='585' name='MassStatusReqType' type='INT'>
   <value enum='1' description='StatusForOrdersForASecurity' />
   <value enum='2' description='StatusForOrdersForAnUnderlyingSecurity' />
   <value enum='3' description='StatusForOrdersForAProduct' />
   <value enum='4' description='StatusForOrdersForACFICode' />
   <value enum='5' description='StatusForOrdersForASecurityType' />
   <value enum='6' description='StatusForOrdersForATradingSession' />
   <value enum='7' description='StatusForAllOrders' />
   <value enum='8' description='StatusForOrdersForAPartyID' />
  </field>
  <field number='627' name='NoHops' type='NUMINGROUP' />
  <field number='628' name='HopCompID' type='STRING' />
  <field number='629' name='HopSendingTime' type='UTCTIMESTAMP' />
  <field number='630' name='HopRefID' type='SEQNUM' />
  <field number='789' name='NextExpectedMsgSeqNum' type='SEQNUM' />
  <field number='790' name='OrdStatusReqID' type='STRING' />
  <field number='797' name='CopyMsgIndicator' type='BOOLEAN' />
  <field number='802' name='NoPartySubIDs' type='NUMINGROUP' />
  <field number='803' name='PartySubIDType' type='INT'>
   <value enum='1' description='Firm' />
   <value enum='10' description='SecuritiesAccountNumber' />
   <value enum='11' description='RegistrationNumber' />
   <value enum='12' description='RegisteredAddressForConfirmation' />
   <value enum='13' description='RegulatoryStatus' />
   <value enum='14' description='RegistrationName' />
   <value enum='15' description='CashAccountNumber' />
   <value enum='16' description='BIC' />
   <value enum='17' description='CSDParticipantMemberCode' />
   <value enum='18' description='RegisteredAddress' />
   <value enum='19' description='FundAccountName' />
   <value enum='2' description='Person' />
   <value enum='20' description='TelexNumber' />
   <value enum='21' description='FaxNumber' />
   <value enum='22' description='SecuritiesAccountName' />
   <value enum='23' description='CashAccountName' />
   <value enum='24' description='Department' />
   <value enum='25' description='LocationDesk' />
   <value enum='26' description='PositionAccountType' />
   <value enum='3' description='System' />
   <value enum='4' description='Application' />
   <value enum='5' description='FullLegalNameOfFirm' />
   <value enum='6' description='PostalAddress' />
   <value enum='7' description='PhoneNumber' />
   <value enum='8' description='EmailAddress' />
   <value enum='9' description='ContactName' />
  </field>
  <field number='851' name='LastLiquidityInd' type='INT'>
   <value enum='1' description='AddedLiquidity' />
   <value enum='2' description='RemovedLiquidity' />
   <value enum='3' description='LiquidityRoutedOut' />
  </field>
  <field number='870' name='NoInstrAttrib' type='NUMINGROUP' />
  <field number='871' name='InstrAttribType' type='INT'>
   <value enum='1' description='Flat' />
   <value enum='10' description='OriginalIssueDiscount' />
   <value enum='11' description='Callable' />
   <value enum='12' description='EscrowedToMaturity' />
   <value enum='13' description='EscrowedToRedemptionDate' />
   <value enum='14' description='PreRefunded' />
   <value enum='15' description='InDefault' />
   <value enum='16' description='Unrated' />
   <value enum='17' description='Taxable' />
   <value enum='18' description='Indexed' />
   <value enum='19' description='SubjectToAlternativeMinimumTax' />
   <value enum='2' description='ZeroCoupon' />
   <value enum='20' description='OriginalIssueDiscountPrice' />
   <value enum='21' description='CallableBelowMaturityValue' />
   <value enum='22' description='CallableWithoutNotice' />
   <value enum='3' description='InterestBearing' />
   <value enum='4' description='NoPeriodicPayments' />
   <value enum='5' description='VariableRate' />
   <value enum='6' description='LessFeeForPut' />
   <value enum='7' description='SteppedCoupon' />
   <value enum='8' description='CouponPeriod' />
   <value enum='9' description='When' />
   <value enum='99' description='Text' />
  </field>
  <field number='872' name='InstrAttribValue' type='STRING' />
  <field number='893' name='LastFragment' type='BOOLEAN'>
   <value enum='N' description='NotLastMessage' />
   <value enum='Y' description='LastMessage' />
  </field>
  <field number='911' name='TotNumReports' type='INT' />
  <field number='912' name='LastRptRequested' type='BOOLEAN' />
  <field number='8000' name='SelfMatchPreventionInstruction' type='CHAR' />
 </fields>
</fix>
