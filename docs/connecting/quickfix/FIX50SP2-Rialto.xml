<fix type='FIX' major='5' minor='0' servicepack='2'>
 <header />
 <messages>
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
   <field name='DisplayQty' required='N' />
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
   <field name='DisplayQty' required='N' />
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
   <field name='MassActionReportID' required='N' />
   <field name='MassCancelRequestType' required='Y' />
   <field name='MassCancelResponse' required='Y' />
   <field name='MassCancelRejectReason' required='N' />
   <field name='TotalAffectedOrders' required='N' />
   <field name='TransactTime' required='N' />
   <field name='Text' required='N' />
   <field name='OrderID' required='Y' />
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
   <field name='LastUpdateTime' required='N' />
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
    <field name='MinPriceIncrement' required='N' />
    <field name='SecurityDesc' required='N' />
    <field name='EncodedSecurityDescLen' required='N' />
    <field name='EncodedSecurityDesc' required='N' />
    <group name='NoInstrAttrib' required='N'>
     <field name='InstrAttribType' required='N' />
    </group>
    <group name='NoTickRules' required='N'>
     <field name='StartTickPriceRange' required='N' />
     <field name='TickIncrement' required='N' />
    </group>
    <field name='LowLimitPrice' required='N' />
    <field name='HighLimitPrice' required='N' />
    <field name='TradingReferencePrice' required='N' />
    <field name='MinTradeVol' required='N' />
    <field name='RoundLot' required='N' />
    <field name='Currency' required='N' />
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
   <field name='Symbol' required='N' />
  </message>
  <message name='News' msgtype='B' msgcat='app'>
   <field name='Urgency' required='N' />
   <field name='Headline' required='Y' />
   <group name='NoLinesOfText' required='Y'>
    <field name='Text' required='Y' />
   </group>
  </message>
 </messages>
 <trailer />
 <components />
 <fields>
  <field number='1' name='Account' type='STRING' />
  <field number='6' name='AvgPx' type='PRICE' />
  <field number='11' name='ClOrdID' type='STRING' />
  <field number='14' name='CumQty' type='QTY' />
  <field number='15' name='Currency' type='CURRENCY' />
  <field number='17' name='ExecID' type='STRING' />
  <field number='18' name='ExecInst' type='MULTIPLECHARVALUE'>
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
   <value enum='N' description='NonNegotiable' />
   <value enum='Q' description='CancelOnSystemFailure' />
   <value enum='S' description='Suspend' />
   <value enum='U' description='CustomerDisplayInstruction' />
   <value enum='V' description='Netting' />
   <value enum='X' description='TradeAlong' />
   <value enum='Y' description='TryToStop' />
   <value enum='Z' description='CancelIfNotBest' />
   <value enum='b' description='StrictLimit' />
   <value enum='c' description='IgnorePriceValidityChecks' />
   <value enum='e' description='WorkToTargetStrategy' />
   <value enum='f' description='IntermarketSweep' />
   <value enum='g' description='ExternalRoutingAllowed' />
   <value enum='h' description='ExternalRoutingNotAllowed' />
   <value enum='i' description='ImbalanceOnly' />
   <value enum='j' description='SingleExecutionRequestedForBlockTrade' />
   <value enum='k' description='BestExecution' />
   <value enum='l' description='SuspendOnSystemFailure' />
   <value enum='m' description='SuspendOnTradingHalt' />
   <value enum='n' description='ReinstateOnConnectionLoss' />
   <value enum='o' description='CancelOnConnectionLoss' />
   <value enum='p' description='SuspendOnConnectionLoss' />
   <value enum='q' description='Release' />
   <value enum='r' description='ExecuteAsDeltaNeutral' />
   <value enum='s' description='ExecuteAsDurationNeutral' />
   <value enum='t' description='ExecuteAsFXNeutral' />
   <value enum='u' description='MinGuaranteedFillEligible' />
   <value enum='v' description='BypassNonDisplayLiquidity' />
   <value enum='w' description='Lock' />
   <value enum='x' description='IgnoreNotionalValueChecks' />
   <value enum='y' description='TrdAtRefPx' />
   <value enum='z' description='AllowFacilitation' />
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
   <value enum='K' description='ISDAFpMLURL' />
   <value enum='L' description='LetterOfCredit' />
   <value enum='M' description='MarketplaceAssignedIdentifier' />
   <value enum='N' description='MarkitREDEntityCLIP' />
   <value enum='P' description='MarkitREDPairCLIP' />
   <value enum='Q' description='CFTCCommodityCode' />
   <value enum='R' description='ISDACommodityReferencePrice' />
   <value enum='S' description='FinancialInstrumentGlobalIdentifier' />
   <value enum='T' description='LegalEntityIdentifier' />
   <value enum='U' description='Synthetic' />
   <value enum='V' description='FidessaInstrumentMnemonic' />
   <value enum='W' description='IndexName' />
   <value enum='X' description='UniformSymbol' />
  </field>
  <field number='31' name='LastPx' type='PRICE' />
  <field number='32' name='LastQty' type='QTY' />
  <field number='33' name='NoLinesOfText' type='NUMINGROUP' />
  <field number='37' name='OrderID' type='STRING' />
  <field number='38' name='OrderQty' type='QTY' />
  <field number='39' name='OrdStatus' type='CHAR'>
   <value enum='0' description='New' />
   <value enum='1' description='PartiallyFilled' />
   <value enum='2' description='Filled' />
   <value enum='3' description='DoneForDay' />
   <value enum='4' description='Canceled' />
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
   <value enum='Q' description='CounterOrderSelection' />
   <value enum='R' description='StopOnBidOrOffer' />
   <value enum='S' description='StopLimitOnBidOrOffer' />
  </field>
  <field number='41' name='OrigClOrdID' type='STRING' />
  <field number='44' name='Price' type='PRICE' />
  <field number='45' name='RefSeqNum' type='SEQNUM' />
  <field number='48' name='SecurityID' type='STRING' />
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
   <value enum='H' description='SellUndisclosed' />
  </field>
  <field number='55' name='Symbol' type='STRING' />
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
   <value enum='8' description='GoodThroughCrossing' />
   <value enum='9' description='AtCrossing' />
   <value enum='A' description='GoodForTime' />
   <value enum='B' description='GoodForAuction' />
   <value enum='C' description='GoodForMonth' />
  </field>
  <field number='60' name='TransactTime' type='UTCTIMESTAMP' />
  <field number='61' name='Urgency' type='CHAR'>
   <value enum='0' description='Normal' />
   <value enum='1' description='Flash' />
   <value enum='2' description='Background' />
  </field>
  <field number='63' name='SettlType' type='STRING'>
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
   <value enum='B' description='BrokenDate' />
   <value enum='C' description='FXSpotNextSettlement' />
  </field>
  <field number='99' name='StopPx' type='PRICE' />
  <field number='100' name='ExDestination' type='EXCHANGE' />
  <field number='102' name='CxlRejReason' type='INT'>
   <value enum='0' description='TooLateToCancel' />
   <value enum='1' description='UnknownOrder' />
   <value enum='18' description='InvalidPriceIncrement' />
   <value enum='2' description='BrokerCredit' />
   <value enum='3' description='OrderAlreadyInPendingStatus' />
   <value enum='4' description='UnableToProcessOrderMassCancelRequest' />
   <value enum='5' description='OrigOrdModTime' />
   <value enum='6' description='DuplicateClOrdID' />
   <value enum='7' description='PriceExceedsCurrentPrice' />
   <value enum='8' description='PriceExceedsCurrentPriceBand' />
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
   <value enum='16' description='PriceExceedsCurrentPriceBand' />
   <value enum='18' description='InvalidPriceIncrement' />
   <value enum='19' description='ReferencePriceNotAvailable' />
   <value enum='2' description='ExchangeClosed' />
   <value enum='20' description='NotionalValueExceedsThreshold' />
   <value enum='21' description='AlgorithmRiskThresholdBreached' />
   <value enum='22' description='ShortSellNotPermitted' />
   <value enum='23' description='ShortSellSecurityPreBorrowRestriction' />
   <value enum='24' description='ShortSellAccountPreBorrowRestriction' />
   <value enum='25' description='InsufficientCreditLimit' />
   <value enum='26' description='ExceededClipSizeLimit' />
   <value enum='27' description='ExceededMaxNotionalOrderAmt' />
   <value enum='28' description='ExceededDV01PV01Limit' />
   <value enum='29' description='ExceededCS01Limit' />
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
  <field number='110' name='MinQty' type='QTY' />
  <field number='114' name='LocateReqd' type='BOOLEAN'>
   <value enum='N' description='No' />
   <value enum='Y' description='Yes' />
  </field>
  <field number='126' name='ExpireTime' type='UTCTIMESTAMP' />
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
   <value enum='J' description='TradeInAClearingHold' />
   <value enum='K' description='TradeHasBeenReleasedToClearing' />
   <value enum='L' description='TriggeredOrActivatedBySystem' />
   <value enum='M' description='Locked' />
   <value enum='N' description='Released' />
  </field>
  <field number='151' name='LeavesQty' type='QTY' />
  <field number='167' name='SecurityType' type='STRING'>
   <value enum='?' description='Wildcard' />
   <value enum='ABS' description='AssetBackedSecurities' />
   <value enum='AMENDED' description='Amended' />
   <value enum='AN' description='OtherAnticipationNotes' />
   <value enum='BA' description='BankersAcceptance' />
   <value enum='BDBSKT' description='BondBasket' />
   <value enum='BDN' description='BankDepositoryNote' />
   <value enum='BN' description='BankNotes' />
   <value enum='BOX' description='BillOfExchanges' />
   <value enum='BRADY' description='BradyBond' />
   <value enum='BRIDGE' description='BridgeLoan' />
   <value enum='BUYSELL' description='BuySellback' />
   <value enum='CAMM' description='CanadianMoneyMarkets' />
   <value enum='CAN' description='CanadianTreasuryNotes' />
   <value enum='CAP' description='Cap' />
   <value enum='CASH' description='Cash' />
   <value enum='CB' description='ConvertibleBond' />
   <value enum='CD' description='CertificateOfDeposit' />
   <value enum='CDS' description='CreditDefaultSwap' />
   <value enum='CFD' description='ContractForDifference' />
   <value enum='CL' description='CallLoans' />
   <value enum='CLLR' description='Collar' />
   <value enum='CMB' description='CanadianMortgageBonds' />
   <value enum='CMBS' description='Corp' />
   <value enum='CMDTYSWAP' description='CommoditySwap' />
   <value enum='CMO' description='CollateralizedMortgageObligation' />
   <value enum='COFO' description='CertificateOfObligation' />
   <value enum='COFP' description='CertificateOfParticipation' />
   <value enum='COLLBSKT' description='CollateralBasket' />
   <value enum='CORP' description='CorporateBond' />
   <value enum='CP' description='CommercialPaper' />
   <value enum='CPP' description='CorporatePrivatePlacement' />
   <value enum='CRLTNSWAP' description='CorrelationSwap' />
   <value enum='CS' description='CommonStock' />
   <value enum='CTB' description='CanadianTreasuryBills' />
   <value enum='DEFLTED' description='Defaulted' />
   <value enum='DINP' description='DebtorInPossession' />
   <value enum='DN' description='DepositNotes' />
   <value enum='DR' description='DepositoryReceipts' />
   <value enum='DUAL' description='DualCurrency' />
   <value enum='DVDNDSWAP' description='DiviendSwap' />
   <value enum='DVPLDG' description='DeliveryVersusPledge' />
   <value enum='EQBSKT' description='EquityBasket' />
   <value enum='EQFWD' description='EquityForward' />
   <value enum='ETC' description='ExchangeTradedCommodity' />
   <value enum='ETN' description='ExchangeTradedNote' />
   <value enum='EUCD' description='EuroCertificateOfDeposit' />
   <value enum='EUCORP' description='EuroCorporateBond' />
   <value enum='EUCP' description='EuroCommercialPaper' />
   <value enum='EUFRN' description='EuroCorporateFloatingRateNotes' />
   <value enum='EUSOV' description='EuroSovereigns' />
   <value enum='EUSUPRA' description='EuroSupranationalCoupons' />
   <value enum='EXOTIC' description='Exotic' />
   <value enum='FAC' description='FederalAgencyCoupon' />
   <value enum='FADN' description='FederalAgencyDiscountNote' />
   <value enum='FLR' description='Floor' />
   <value enum='FORWARD' description='Forward' />
   <value enum='FRA' description='FRA' />
   <value enum='FRN' description='USCorporateFloatingRateNotes' />
   <value enum='FUT' description='Future' />
   <value enum='FUTSWAP' description='FuturesOnASwap' />
   <value enum='FWD' description='DerivativeForward' />
   <value enum='FWDFRTAGMT' description='ForwardFreightAgreement' />
   <value enum='FWDSWAP' description='ForwardsOnASwap' />
   <value enum='FXFWD' description='FXForward' />
   <value enum='FXNDF' description='NonDeliverableForward' />
   <value enum='FXNDS' description='NonDeliverableSwap' />
   <value enum='FXSPOT' description='FXSpot' />
   <value enum='FXSWAP' description='FXSwap' />
   <value enum='GO' description='GeneralObligationBonds' />
   <value enum='IET' description='IOETTEMortgage' />
   <value enum='INDEX' description='Index' />
   <value enum='IRS' description='InterestRateSwap' />
   <value enum='LOANLEASE' description='LoanLease' />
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
   <value enum='MRGNLOAN' description='MarginLoan' />
   <value enum='MT' description='MandatoryTender' />
   <value enum='MTN' description='MediumTermNotes' />
   <value enum='NONE' description='NoSecurityType' />
   <value enum='ONITE' description='Overnight' />
   <value enum='OOC' description='OptionsOnCombo' />
   <value enum='OOF' description='OptionsOnFutures' />
   <value enum='OOP' description='OptionsOnPhysical' />
   <value enum='OPT' description='Option' />
   <value enum='Other' description='Other' />
   <value enum='PEF' description='PrivateExportFunding' />
   <value enum='PFAND' description='Pfandbrief' />
   <value enum='PN' description='PromissoryNote' />
   <value enum='PROV' description='CanadianProvincialBonds' />
   <value enum='PRTFLIOSWAP' description='PortfolioSwaps' />
   <value enum='PS' description='PreferredStock' />
   <value enum='PZFJ' description='PlazosFijos' />
   <value enum='RAN' description='RevenueAnticipationNote' />
   <value enum='REPLACD' description='Replaced' />
   <value enum='REPO' description='Repurchase' />
   <value enum='RETIRED' description='Retired' />
   <value enum='REV' description='RevenueBonds' />
   <value enum='RTRNSWAP' description='ReturnSwap' />
   <value enum='RVLV' description='RevolverLoan' />
   <value enum='RVLVTRM' description='Revolver' />
   <value enum='SECDERIV' description='SecuritizedDerivative' />
   <value enum='SECLOAN' description='SecuritiesLoan' />
   <value enum='SECPLEDGE' description='SecuritiesPledge' />
   <value enum='SFP' description='StructuredFinanceProduct' />
   <value enum='SLQN' description='SecuredLiquidityNote' />
   <value enum='SPCLA' description='SpecialAssessment' />
   <value enum='SPCLO' description='SpecialObligation' />
   <value enum='SPCLT' description='SpecialTax' />
   <value enum='SPOTFWD' description='SpotForward' />
   <value enum='SPREADBET' description='SpreadBetting' />
   <value enum='STN' description='ShortTermLoanNote' />
   <value enum='STRUCT' description='StructuredNotes' />
   <value enum='SUPRA' description='USDSupranationalCoupons' />
   <value enum='SWAPTION' description='SwapOption' />
   <value enum='SWING' description='SwingLineFacility' />
   <value enum='TAN' description='TaxAnticipationNote' />
   <value enum='TAXA' description='TaxAllocation' />
   <value enum='TB' description='TreasuryBill' />
   <value enum='TBA' description='ToBeAnnounced' />
   <value enum='TBILL' description='USTreasuryBill' />
   <value enum='TBOND' description='USTreasuryBond' />
   <value enum='TCAL' description='PrincipalStripOfACallableBondOrNote' />
   <value enum='TD' description='TimeDeposit' />
   <value enum='TECP' description='TaxExemptCommercialPaper' />
   <value enum='TERM' description='TermLoan' />
   <value enum='TINT' description='InterestStripFromAnyBondOrNote' />
   <value enum='TIPS' description='TreasuryInflationProtectedSecurities' />
   <value enum='TLQN' description='TermLiquidityNote' />
   <value enum='TMCP' description='TaxableMunicipalCP' />
   <value enum='TNOTE' description='USTreasuryNote' />
   <value enum='TPRN' description='PrincipalStripFromANonCallableBondOrNote' />
   <value enum='TRAN' description='TaxRevenueAnticipationNote' />
   <value enum='TRS' description='TotalReturnSwap' />
   <value enum='VARSWAP' description='VarianceSwap' />
   <value enum='VRDN' description='VariableRateDemandNote' />
   <value enum='WAR' description='Warrant' />
   <value enum='WITHDRN' description='Withdrawn' />
   <value enum='XCN' description='ExtendedCommNote' />
   <value enum='XLINKD' description='IndexedLinked' />
   <value enum='XMISSION' description='Transmission' />
   <value enum='YANK' description='YankeeCorporateBond' />
   <value enum='YCD' description='YankeeCertificateOfDeposit' />
  </field>
  <field number='207' name='SecurityExchange' type='EXCHANGE' />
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
   <value enum='9' description='VWAP' />
   <value enum='A' description='Imbalance' />
   <value enum='B' description='TradeVolume' />
   <value enum='C' description='OpenInterest' />
   <value enum='D' description='CompositeUnderlyingPrice' />
   <value enum='E' description='SimulatedSellPrice' />
   <value enum='F' description='SimulatedBuyPrice' />
   <value enum='G' description='MarginRate' />
   <value enum='H' description='MidPrice' />
   <value enum='J' description='EmptyBook' />
   <value enum='K' description='SettleHighPrice' />
   <value enum='L' description='SettleLowPrice' />
   <value enum='M' description='PriorSettlePrice' />
   <value enum='N' description='SessionHighBid' />
   <value enum='O' description='SessionLowOffer' />
   <value enum='P' description='EarlyPrices' />
   <value enum='Q' description='AuctionClearingPrice' />
   <value enum='R' description='DailyValueAdjustmentForLongPositions' />
   <value enum='S' description='SwapValueFactor' />
   <value enum='T' description='CumulativeValueAdjustmentForLongPositions' />
   <value enum='U' description='DailyValueAdjustmentForShortPositions' />
   <value enum='V' description='CumulativeValueAdjustmentForShortPositions' />
   <value enum='W' description='FixingPrice' />
   <value enum='X' description='CashRate' />
   <value enum='Y' description='RecoveryRate' />
   <value enum='Z' description='RecoveryRateForLong' />
   <value enum='a' description='RecoveryRateForShort' />
   <value enum='b' description='MarketBid' />
   <value enum='c' description='MarketOffer' />
   <value enum='d' description='ShortSaleMinPrice' />
   <value enum='e' description='PreviousClosingPrice' />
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
   <value enum='3' description='DeleteThru' />
   <value enum='4' description='DeleteFrom' />
   <value enum='5' description='Overlay' />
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
   <value enum='D' description='InsufficientCredit' />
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
   <value enum='24' description='PreCross' />
   <value enum='25' description='Cross' />
   <value enum='26' description='PostClose' />
   <value enum='27' description='NoCancel' />
   <value enum='3' description='Resumed' />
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
  <field number='350' name='EncodedSecurityDescLen' type='LENGTH' />
  <field number='351' name='EncodedSecurityDesc' type='DATA' />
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
   <value enum='BI' description='TradingSessionListRequest' />
   <value enum='BJ' description='TradingSessionList' />
   <value enum='BK' description='SecurityListUpdateReport' />
   <value enum='BL' description='AdjustedPositionReport' />
   <value enum='BM' description='AllocationInstructionAlert' />
   <value enum='BN' description='ExecutionAck' />
   <value enum='BO' description='ContraryIntentionReport' />
   <value enum='BP' description='SecurityDefinitionUpdateReport' />
   <value enum='BQ' description='SettlementObligationReport' />
   <value enum='BR' description='DerivativeSecurityListUpdateReport' />
   <value enum='BS' description='TradingSessionListUpdateReport' />
   <value enum='BT' description='MarketDefinitionRequest' />
   <value enum='BU' description='MarketDefinition' />
   <value enum='BV' description='MarketDefinitionUpdateReport' />
   <value enum='BW' description='ApplicationMessageRequest' />
   <value enum='BX' description='ApplicationMessageRequestAck' />
   <value enum='BY' description='ApplicationMessageReport' />
   <value enum='BZ' description='OrderMassActionReport' />
   <value enum='C' description='Email' />
   <value enum='CA' description='OrderMassActionRequest' />
   <value enum='CB' description='UserNotification' />
   <value enum='CC' description='StreamAssignmentRequest' />
   <value enum='CD' description='StreamAssignmentReport' />
   <value enum='CE' description='StreamAssignmentReportACK' />
   <value enum='CF' description='PartyDetailsListRequest' />
   <value enum='CG' description='PartyDetailsListReport' />
   <value enum='CH' description='MarginRequirementInquiry' />
   <value enum='CI' description='MarginRequirementInquiryAck' />
   <value enum='CJ' description='MarginRequirementReport' />
   <value enum='CK' description='PartyDetailsListUpdateReport' />
   <value enum='CL' description='PartyRiskLimitsRequest' />
   <value enum='CM' description='PartyRiskLimitsReport' />
   <value enum='CN' description='SecurityMassStatusRequest' />
   <value enum='CO' description='SecurityMassStatus' />
   <value enum='CQ' description='AccountSummaryReport' />
   <value enum='CR' description='PartyRiskLimitsUpdateReport' />
   <value enum='CS' description='PartyRiskLimitsDefinitionRequest' />
   <value enum='CT' description='PartyRiskLimitsDefinitionRequestAck' />
   <value enum='CU' description='PartyEntitlementsRequest' />
   <value enum='CV' description='PartyEntitlementsReport' />
   <value enum='CW' description='QuoteAck' />
   <value enum='CX' description='PartyDetailsDefinitionRequest' />
   <value enum='CY' description='PartyDetailsDefinitionRequestAck' />
   <value enum='CZ' description='PartyEntitlementsUpdateReport' />
   <value enum='D' description='NewOrderSingle' />
   <value enum='DA' description='PartyEntitlementsDefinitionRequest' />
   <value enum='DB' description='PartyEntitlementsDefinitionRequestAck' />
   <value enum='DC' description='TradeMatchReport' />
   <value enum='DD' description='TradeMatchReportAck' />
   <value enum='DE' description='PartyRiskLimitsReportAck' />
   <value enum='DF' description='PartyRiskLimitCheckRequest' />
   <value enum='DG' description='PartyRiskLimitCheckRequestAck' />
   <value enum='DH' description='PartyActionRequest' />
   <value enum='DI' description='PartyActionReport' />
   <value enum='DJ' description='MassOrder' />
   <value enum='DK' description='MassOrderAck' />
   <value enum='DL' description='PositionTransferInstruction' />
   <value enum='DM' description='PositionTransferInstructionAck' />
   <value enum='DN' description='PositionTransferReport' />
   <value enum='DO' description='MarketDataStatisticsRequest' />
   <value enum='DP' description='MarketDataStatisticsReport' />
   <value enum='DQ' description='CollateralReportAck' />
   <value enum='DR' description='MarketDataReport' />
   <value enum='DS' description='CrossRequest' />
   <value enum='DT' description='CrossRequestAck' />
   <value enum='DU' description='AllocationInstructionAlertRequest' />
   <value enum='DV' description='AllocationInstructionAlertRequestAck' />
   <value enum='DW' description='TradeAggregationRequest' />
   <value enum='DX' description='TradeAggregationReport' />
   <value enum='DY' description='PayManagementRequest' />
   <value enum='DZ' description='PayManagementRequestAck' />
   <value enum='E' description='NewOrderList' />
   <value enum='EA' description='PayManagementReport' />
   <value enum='EB' description='PayManagementReportAck' />
   <value enum='EC' description='SettlementStatusRequest' />
   <value enum='ED' description='SettlementStatusRequestAck' />
   <value enum='EE' description='SettlementStatusReport' />
   <value enum='EF' description='SettlementStatusReportAck' />
   <value enum='EG' description='SecurityRiskMetricsReport' />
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
   <value enum='b' description='MassQuoteAck' />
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
   <value enum='n' description='XMLnonFIX' />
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
  <field number='378' name='ExecRestatementReason' type='INT'>
   <value enum='0' description='GTCorporateAction' />
   <value enum='1' description='GTRenewal' />
   <value enum='10' description='WarehouseRecap' />
   <value enum='11' description='PegRefresh' />
   <value enum='12' description='CancelOnConnectionLoss' />
   <value enum='13' description='CancelOnLogout' />
   <value enum='14' description='AssignTimePriority' />
   <value enum='15' description='CancelledForTradePriceViolation' />
   <value enum='16' description='CancelledForCrossImbalance' />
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
   <value enum='10' description='ThrottledMessagesRejectedOnRequest' />
   <value enum='18' description='InvalidPriceIncrement' />
   <value enum='2' description='UnknownSecurity' />
   <value enum='3' description='UnsupportedMessageType' />
   <value enum='4' description='ApplicationNotAvailable' />
   <value enum='5' description='ConditionallyRequiredFieldMissing' />
   <value enum='6' description='NotAuthorized' />
   <value enum='7' description='DeliverToFirmNotAvailableAtThisTime' />
   <value enum='8' description='ThrottleLimitExceeded' />
   <value enum='9' description='ThrottleLimitExceededSessionDisconnected' />
  </field>
  <field number='393' name='TotNoRelatedSym' type='INT' />
  <field number='432' name='ExpireDate' type='LOCALMKTDATE' />
  <field number='434' name='CxlRejResponseTo' type='CHAR'>
   <value enum='1' description='OrderCancelRequest' />
   <value enum='2' description='OrderCancelReplaceRequest' />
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
   <value enum='J' description='TaxID' />
   <value enum='K' description='AustralianCompanyNumber' />
   <value enum='L' description='AustralianRegisteredBodyNumber' />
   <value enum='M' description='CFTCReportingFirmIdentifier' />
   <value enum='N' description='LegalEntityIdentifier' />
   <value enum='O' description='InterimIdentifier' />
   <value enum='P' description='ShortCodeIdentifier' />
   <value enum='Q' description='NationalIDNaturalPerson' />
   <value enum='R' description='IndiaPermanentAccountNumber' />
   <value enum='S' description='FDID' />
  </field>
  <field number='448' name='PartyID' type='STRING' />
  <field number='452' name='PartyRole' type='INT'>
   <value enum='1' description='ExecutingFirm' />
   <value enum='10' description='SettlementLocation' />
   <value enum='100' description='MarginAccount' />
   <value enum='101' description='CollateralAssetAccount' />
   <value enum='102' description='DataRepository' />
   <value enum='103' description='CalculationAgent' />
   <value enum='104' description='ExerciseNoticeSender' />
   <value enum='105' description='ExerciseNoticeReceiver' />
   <value enum='106' description='RateReferenceBank' />
   <value enum='107' description='Correspondent' />
   <value enum='109' description='BeneficiaryBank' />
   <value enum='11' description='OrderOriginationTrader' />
   <value enum='110' description='Borrower' />
   <value enum='111' description='PrimaryObligator' />
   <value enum='112' description='Guarantor' />
   <value enum='113' description='ExcludedReferenceEntity' />
   <value enum='114' description='DeterminingParty' />
   <value enum='115' description='HedgingParty' />
   <value enum='116' description='ReportingEntity' />
   <value enum='117' description='SalesPerson' />
   <value enum='118' description='Operator' />
   <value enum='119' description='CSD' />
   <value enum='12' description='ExecutingTrader' />
   <value enum='120' description='ICSD' />
   <value enum='121' description='TradingSubAccount' />
   <value enum='122' description='InvestmentDecisionMaker' />
   <value enum='123' description='PublishingIntermediary' />
   <value enum='124' description='CSDParticipant' />
   <value enum='125' description='Issuer' />
   <value enum='126' description='ContraCustomerAccount' />
   <value enum='127' description='ContraInvestmentDecisionMaker' />
   <value enum='13' description='OrderOriginationFirm' />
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
   <value enum='39' description='ContraInvestorID' />
   <value enum='4' description='ClearingFirm' />
   <value enum='40' description='TransferToFirm' />
   <value enum='41' description='ContraPositionAccount' />
   <value enum='42' description='ContraExchange' />
   <value enum='43' description='InternalCarryAccount' />
   <value enum='44' description='OrderEntryOperatorID' />
   <value enum='45' description='SecondaryAccountNumber' />
   <value enum='46' description='ForeignFirm' />
   <value enum='47' description='ThirdPartyAllocationFirm' />
   <value enum='48' description='ClaimingAccount' />
   <value enum='49' description='AssetManager' />
   <value enum='5' description='InvestorID' />
   <value enum='50' description='PledgorAccount' />
   <value enum='51' description='PledgeeAccount' />
   <value enum='52' description='LargeTraderReportableAccount' />
   <value enum='53' description='TraderMnemonic' />
   <value enum='54' description='SenderLocation' />
   <value enum='55' description='SessionID' />
   <value enum='56' description='AcceptableCounterparty' />
   <value enum='57' description='UnacceptableCounterparty' />
   <value enum='58' description='EnteringUnit' />
   <value enum='59' description='ExecutingUnit' />
   <value enum='6' description='IntroducingFirm' />
   <value enum='60' description='IntroducingBroker' />
   <value enum='61' description='QuoteOriginator' />
   <value enum='62' description='ReportOriginator' />
   <value enum='63' description='SystematicInternaliser' />
   <value enum='64' description='MultilateralTradingFacility' />
   <value enum='65' description='RegulatedMarket' />
   <value enum='66' description='MarketMaker' />
   <value enum='67' description='InvestmentFirm' />
   <value enum='68' description='HostCompetentAuthority' />
   <value enum='69' description='HomeCompetentAuthority' />
   <value enum='7' description='EnteringFirm' />
   <value enum='70' description='CompetentAuthorityLiquidity' />
   <value enum='71' description='CompetentAuthorityTransactionVenue' />
   <value enum='72' description='ReportingIntermediary' />
   <value enum='73' description='ExecutionVenue' />
   <value enum='74' description='MarketDataEntryOriginator' />
   <value enum='75' description='LocationID' />
   <value enum='76' description='DeskID' />
   <value enum='77' description='MarketDataMarket' />
   <value enum='78' description='AllocationEntity' />
   <value enum='79' description='PrimeBroker' />
   <value enum='8' description='Locate' />
   <value enum='80' description='StepOutFirm' />
   <value enum='81' description='BrokerClearingID' />
   <value enum='82' description='CentralRegistrationDepository' />
   <value enum='83' description='ClearingAccount' />
   <value enum='84' description='AcceptableSettlingCounterparty' />
   <value enum='85' description='UnacceptableSettlingCounterparty' />
   <value enum='86' description='CLSMemberBank' />
   <value enum='87' description='InConcertGroup' />
   <value enum='88' description='InConcertControllingEntity' />
   <value enum='89' description='LargePositionsReportingAccount' />
   <value enum='9' description='FundManagerClientID' />
   <value enum='90' description='SettlementFirm' />
   <value enum='91' description='SettlementAccount' />
   <value enum='92' description='ReportingMarketCenter' />
   <value enum='93' description='RelatedReportingMarketCenter' />
   <value enum='94' description='AwayMarket' />
   <value enum='95' description='GiveupTradingFirm' />
   <value enum='96' description='TakeupTradingFirm' />
   <value enum='97' description='GiveupClearingFirm' />
   <value enum='98' description='TakeupClearingFirm' />
   <value enum='99' description='OriginatingMarket' />
  </field>
  <field number='453' name='NoPartyIDs' type='NUMINGROUP' />
  <field number='523' name='PartySubID' type='STRING' />
  <field number='526' name='SecondaryClOrdID' type='STRING' />
  <field number='527' name='SecondaryExecID' type='STRING' />
  <field number='528' name='OrderCapacity' type='CHAR'>
   <value enum='A' description='Agency' />
   <value enum='G' description='Proprietary' />
   <value enum='I' description='Individual' />
   <value enum='M' description='MixedCapacity' />
   <value enum='P' description='Principal' />
   <value enum='R' description='RisklessPrincipal' />
   <value enum='W' description='AgentForOtherMember' />
  </field>
  <field number='529' name='OrderRestrictions' type='MULTIPLECHARVALUE'>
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
   <value enum='B' description='IssuerHolding' />
   <value enum='C' description='IssuePriceStabilization' />
   <value enum='D' description='NonAlgorithmic' />
   <value enum='E' description='Algorithmic' />
   <value enum='F' description='Cross' />
   <value enum='G' description='InsiderAccount' />
   <value enum='H' description='SignificantShareholder' />
   <value enum='I' description='NormalCourseIssuerBid' />
  </field>
  <field number='530' name='MassCancelRequestType' type='CHAR'>
   <value enum='1' description='CancelOrdersForASecurity' />
   <value enum='2' description='CancelOrdersForAnUnderlyingSecurity' />
   <value enum='3' description='CancelOrdersForAProduct' />
   <value enum='4' description='CancelOrdersForACFICode' />
   <value enum='5' description='CancelOrdersForASecurityType' />
   <value enum='6' description='CancelOrdersForATradingSession' />
   <value enum='7' description='CancelAllOrders' />
   <value enum='8' description='CancelOrdersForAMarket' />
   <value enum='9' description='CancelOrdersForAMarketSegment' />
   <value enum='A' description='CancelOrdersForASecurityGroup' />
   <value enum='B' description='CancelOrdersForSecurityIssuer' />
   <value enum='C' description='CancelForIssuerOfUnderlyingSecurity' />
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
   <value enum='8' description='CancelOrdersForAMarket' />
   <value enum='9' description='CancelOrdersForAMarketSegment' />
   <value enum='A' description='CancelOrdersForASecurityGroup' />
   <value enum='B' description='CancelOrdersForASecuritiesIssuer' />
   <value enum='C' description='CancelOrdersForIssuerOfUnderlyingSecurity' />
  </field>
  <field number='532' name='MassCancelRejectReason' type='INT'>
   <value enum='0' description='MassCancelNotSupported' />
   <value enum='1' description='InvalidOrUnknownSecurity' />
   <value enum='10' description='InvalidOrUnknownSecurityIssuer' />
   <value enum='11' description='InvalidOrUnknownIssuerOfUnderlyingSecurity' />
   <value enum='2' description='InvalidOrUnknownUnderlyingSecurity' />
   <value enum='3' description='InvalidOrUnknownProduct' />
   <value enum='4' description='InvalidOrUnknownCFICode' />
   <value enum='5' description='InvalidOrUnknownSecurityType' />
   <value enum='6' description='InvalidOrUnknownTradingSession' />
   <value enum='7' description='InvalidOrUnknownMarket' />
   <value enum='8' description='InvalidOrUnkownMarketSegment' />
   <value enum='9' description='InvalidOrUnknownSecurityGroup' />
   <value enum='99' description='Other' />
  </field>
  <field number='533' name='TotalAffectedOrders' type='INT' />
  <field number='559' name='SecurityListRequestType' type='INT'>
   <value enum='0' description='Symbol' />
   <value enum='1' description='SecurityTypeAnd' />
   <value enum='2' description='Product' />
   <value enum='3' description='TradingSessionID' />
   <value enum='4' description='AllSecurities' />
   <value enum='5' description='MarketIDOrMarketID' />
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
   <value enum='10' description='OptionsMarketMaker' />
   <value enum='11' description='OptionsFirmAccount' />
   <value enum='12' description='AccountCustomerNonCustomerOrders' />
   <value enum='13' description='AccountOrdersMultipleCustomers' />
   <value enum='2' description='CarriedNonCustomerSide' />
   <value enum='3' description='HouseTrader' />
   <value enum='4' description='FloorTrader' />
   <value enum='6' description='CarriedNonCustomerSideCrossMargined' />
   <value enum='7' description='HouseTraderCrossMargined' />
   <value enum='8' description='JointBackOfficeAccount' />
   <value enum='9' description='EquitiesSpecialist' />
  </field>
  <field number='584' name='MassStatusReqID' type='STRING' />
  <field number='585' name='MassStatusReqType' type='INT'>
   <value enum='1' description='StatusForOrdersForASecurity' />
   <value enum='10' description='StatusForIssuerOfUnderlyingSecurity' />
   <value enum='2' description='StatusForOrdersForAnUnderlyingSecurity' />
   <value enum='3' description='StatusForOrdersForAProduct' />
   <value enum='4' description='StatusForOrdersForACFICode' />
   <value enum='5' description='StatusForOrdersForASecurityType' />
   <value enum='6' description='StatusForOrdersForATradingSession' />
   <value enum='7' description='StatusForAllOrders' />
   <value enum='8' description='StatusForOrdersForAPartyID' />
   <value enum='9' description='StatusForSecurityIssuer' />
  </field>
  <field number='779' name='LastUpdateTime' type='UTCTIMESTAMP' />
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
   <value enum='27' description='SecurityLocateID' />
   <value enum='28' description='MarketMaker' />
   <value enum='29' description='EligibleCounterparty' />
   <value enum='3' description='System' />
   <value enum='30' description='ProfessionalClient' />
   <value enum='31' description='Location' />
   <value enum='32' description='ExecutionVenue' />
   <value enum='33' description='CurrencyDeliveryIdentifier' />
   <value enum='34' description='AddressCity' />
   <value enum='35' description='AddressStateOrProvince' />
   <value enum='36' description='AddressPostalCode' />
   <value enum='37' description='AddressStreet' />
   <value enum='38' description='AddressISOCountryCode' />
   <value enum='39' description='ISOCountryCode' />
   <value enum='4' description='Application' />
   <value enum='40' description='MarketSegment' />
   <value enum='41' description='CustomerAccountType' />
   <value enum='42' description='OmnibusAccount' />
   <value enum='43' description='FundsSegregationType' />
   <value enum='44' description='GuaranteeFund' />
   <value enum='45' description='SwapDealer' />
   <value enum='46' description='MajorParticipant' />
   <value enum='47' description='FinancialEntity' />
   <value enum='48' description='USPerson' />
   <value enum='49' description='ReportingEntityIndicator' />
   <value enum='5' description='FullLegalNameOfFirm' />
   <value enum='50' description='ElectedClearingRequirementException' />
   <value enum='51' description='BusinessCenter' />
   <value enum='52' description='ReferenceText' />
   <value enum='53' description='ShortMarkingExemptAccount' />
   <value enum='54' description='ParentFirmIdentifier' />
   <value enum='55' description='ParentFirmName' />
   <value enum='56' description='DealIdentifier' />
   <value enum='57' description='SystemTradeID' />
   <value enum='58' description='SystemTradeSubID' />
   <value enum='59' description='FCMCode' />
   <value enum='6' description='PostalAddress' />
   <value enum='60' description='DlvryTrmlCode' />
   <value enum='61' description='VolntyRptEntity' />
   <value enum='62' description='RptObligJursdctn' />
   <value enum='63' description='VolntyRptJursdctn' />
   <value enum='64' description='CompanyActivities' />
   <value enum='65' description='EEAreaDomiciled' />
   <value enum='66' description='ContractLinked' />
   <value enum='67' description='ContractAbove' />
   <value enum='68' description='VolntyRptPty' />
   <value enum='69' description='EndUser' />
   <value enum='7' description='PhoneNumber' />
   <value enum='70' description='LocationOrJurisdiction' />
   <value enum='71' description='DerivativesDealer' />
   <value enum='72' description='Domicile' />
   <value enum='73' description='ExemptFromRecognition' />
   <value enum='74' description='Payer' />
   <value enum='75' description='Receiver' />
   <value enum='76' description='SystematicInternaliser' />
   <value enum='77' description='PublishingEntityIndicator' />
   <value enum='78' description='FirstName' />
   <value enum='79' description='Surname' />
   <value enum='8' description='EmailAddress' />
   <value enum='80' description='DateOfBirth' />
   <value enum='81' description='OrderTransmittingFirm' />
   <value enum='82' description='OrderTransmittingFirmBuyer' />
   <value enum='83' description='OrderTransmitterSeller' />
   <value enum='84' description='LegalEntityIdentifier' />
   <value enum='85' description='SubSectorClassification' />
   <value enum='86' description='PartySide' />
   <value enum='87' description='LegalRegistrationCountry' />
   <value enum='9' description='ContactName' />
  </field>
  <field number='851' name='LastLiquidityInd' type='INT'>
   <value enum='0' description='NeitherAddedNorRemovedLiquidity' />
   <value enum='1' description='AddedLiquidity' />
   <value enum='2' description='RemovedLiquidity' />
   <value enum='3' description='LiquidityRoutedOut' />
   <value enum='4' description='Auction' />
   <value enum='5' description='TriggeredStopOrder' />
   <value enum='6' description='TriggeredContingencyOrder' />
   <value enum='7' description='TriggeredMarketOrder' />
   <value enum='8' description='RemovedLiquidityAfterFirmOrderCommitment' />
   <value enum='9' description='AuctionExecutionAfterFirmOrderCommitment' />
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
   <value enum='23' description='PriceTickRulesForSecurity' />
   <value enum='24' description='TradeTypeEligibilityDetailsForSecurity' />
   <value enum='25' description='InstrumentDenominator' />
   <value enum='26' description='InstrumentNumerator' />
   <value enum='27' description='InstrumentPricePrecision' />
   <value enum='28' description='InstrumentStrikePrice' />
   <value enum='29' description='TradeableIndicator' />
   <value enum='3' description='InterestBearing' />
   <value enum='30' description='InstrumentEligibleAnonOrders' />
   <value enum='31' description='MinGuaranteedFillVolume' />
   <value enum='32' description='MinGuaranteedFillStatus' />
   <value enum='33' description='TradeAtSettlementEligibility' />
   <value enum='34' description='TestInstrument' />
   <value enum='35' description='DummyInstrument' />
   <value enum='36' description='NegativeSettlementPriceEligibility' />
   <value enum='37' description='NegativeStrikePriceEligibility' />
   <value enum='38' description='USStdContractInd' />
   <value enum='39' description='AdmittedToTradingOnTradingVenue' />
   <value enum='4' description='NoPeriodicPayments' />
   <value enum='40' description='AverageDailyNotionalAmount' />
   <value enum='41' description='AverageDailyNumberTrades' />
   <value enum='5' description='VariableRate' />
   <value enum='6' description='LessFeeForPut' />
   <value enum='7' description='SteppedCoupon' />
   <value enum='8' description='CouponPeriod' />
   <value enum='9' description='When' />
   <value enum='99' description='Text' />
  </field>
  <field number='893' name='LastFragment' type='BOOLEAN'>
   <value enum='N' description='NotLastMessage' />
   <value enum='Y' description='LastMessage' />
  </field>
  <field number='911' name='TotNumReports' type='INT' />
  <field number='912' name='LastRptRequested' type='BOOLEAN'>
   <value enum='N' description='NotLastMessage' />
   <value enum='Y' description='LastMessage' />
  </field>
  <field number='969' name='MinPriceIncrement' type='FLOAT' />
  <field number='1138' name='DisplayQty' type='QTY' />
  <field number='1148' name='LowLimitPrice' type='PRICE' />
  <field number='1149' name='HighLimitPrice' type='PRICE' />
  <field number='1150' name='TradingReferencePrice' type='PRICE' />
  <field number='1205' name='NoTickRules' type='NUMINGROUP' />
  <field number='1206' name='StartTickPriceRange' type='PRICE' />
  <field number='1208' name='TickIncrement' type='PRICE' />
  <field number='1369' name='MassActionReportID' type='STRING' />
  <field number='8000' name='SelfMatchPreventionInstruction' type='CHAR' />
 </fields>
</fix>
