//! The requests of a [`Venue`]: by name, and as raw messages.

use rialto_protocol::types::{Nanos, Quantity, Symbol, UserRefNum};
use rialto_protocol::wire::ouch::{
    CANCEL_BYTES_MAX, CONDITIONAL_BYTES_MAX, Cancel, ENTER_BYTES_MAX, Enter, Inbound, Options,
    REQUEST_BYTES_MAX, Replace, emit_replace_with,
};

use super::{Link, Venue};
use crate::strategy::orders::{Chain, Name};
use crate::strategy::scale::Scale;
use crate::{ClientError, NewOrder, Replacement, Selection};

impl Venue {
    /// Sends an order, and returns the number that names it from now on. The first order of a
    /// symbol waits for one round trip, in which it asks for the symbol's decimals.
    ///
    /// # Errors
    /// [`ClientError::Io`] for terms that OUCH cannot express and after [`Venue::close`], or the
    /// error that has ended the session. Nothing was sent then.
    pub fn place(&mut self, order: NewOrder) -> Result<UserRefNum, ClientError> {
        self.check_open()?;
        let scale = self.scale(order.symbol)?;
        let mut message = [0; CONDITIONAL_BYTES_MAX];
        let size = order.emit(UserRefNum(self.next_number), scale, &mut message)?;
        let number = self.number();
        self.send(&message[..size])?;
        Ok(number)
    }

    /// Gives an order new terms. It keeps its place in the queue if it only gets smaller, and stays
    /// as it is if the replace is rejected. Nothing happens if the order has ended.
    ///
    /// # Errors
    /// As of [`Venue::place`], and for a number that the port has not used.
    pub fn replace(&mut self, number: UserRefNum, new: Replacement) -> Result<(), ClientError> {
        let Some(chain) = self.open_chain(number)? else { return Ok(()) };
        let (original, mut terms) = chain.newest();
        let scale = self.scale(chain.order.symbol)?;
        let price = scale.to_ouch(new.price)?;
        if let Some(stop) = new.stop_price.filter(|_| terms.conditions.stop().is_some()) {
            terms.conditions.stop = scale.to_ouch(stop)?;
        }
        let mut replace = Replace::new(original, self.number(), new.shares, price);
        let mut options = terms.repeat_in(&mut replace, self.present());
        options.client_order_id = new.client_order_id;
        let mut message = [0; CONDITIONAL_BYTES_MAX];
        let size = emit_replace_with(&replace, &options, terms.conditions, &mut message);
        self.send(&message[..size])
    }

    /// Cancels the rest of an order, whether or not its replaces are accepted. It may trade until
    /// the cancel arrives. Nothing happens if it has ended, or if its cancel is on its way.
    ///
    /// # Errors
    /// As of [`Venue::replace`].
    pub fn cancel_order(&mut self, number: UserRefNum) -> Result<(), ClientError> {
        if self.open_chain(number)?.is_none_or(|chain| chain.order.is_canceling) {
            return Ok(());
        }
        self.cancel(&Cancel::new(number, Quantity::ZERO), &Options::default())
    }

    /// Cancels a part of an order, which keeps its place. `shares` is its new total, and includes
    /// those that are filled. The answer is [`Canceled`](crate::Event::Canceled) or
    /// [`CancelRejected`](crate::Event::CancelRejected), unless the order ends first.
    ///
    /// # Errors
    /// As of [`Venue::replace`].
    pub fn reduce(&mut self, number: UserRefNum, shares: Quantity) -> Result<(), ClientError> {
        if self.open_chain(number)?.is_none() {
            return Ok(());
        }
        self.cancel(&Cancel::new(number, shares), &Options::default())?;
        // The venue ignores a cancel that removes nothing or a part of a lot.
        let mark = match &mut self.link {
            Link::Live(live) => live.port.mark()?,
            Link::Lockstep(turns) => turns.mark(self.now),
        };
        self.orders.reduced(Name::plain(number), mark);
        Ok(())
    }

    /// Cancels many orders with one request, and returns its number. The answer is
    /// [`MassCanceled`](crate::Event::MassCanceled) and a [`Canceled`](crate::Event::Canceled) for
    /// each order, or [`Rejected`](crate::Event::Rejected).
    ///
    /// # Errors
    /// As of [`Venue::place`].
    pub fn cancel_all(&mut self, selection: Selection) -> Result<UserRefNum, ClientError> {
        self.check_open()?;
        let number = self.number();
        let mut message = [0; REQUEST_BYTES_MAX];
        let size = selection.emit(number, &mut message);
        self.send(&message[..size])?;
        Ok(number)
    }

    /// Runs `work`, and lets its requests share system calls. They leave at its end, and whenever
    /// it asks for an event and the venue has to read its sockets.
    ///
    /// # Errors
    /// That of `work`, or as of [`Venue::place`].
    pub fn batch<T, E: From<ClientError>>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, E>,
    ) -> Result<T, E> {
        let was_batching = std::mem::replace(&mut self.is_batching, true);
        let result = work(self);
        self.is_batching = was_batching;
        let flushed = self.flush();
        let value = result?;
        flushed?;
        Ok(value)
    }

    /// Takes the port's next user reference number, for a raw message.
    pub const fn number(&mut self) -> UserRefNum {
        self.next_number += 1;
        UserRefNum(self.next_number - 1)
    }

    /// Sends any OUCH message.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn send(&mut self, message: &[u8]) -> Result<(), ClientError> {
        self.queue(message)?;
        self.flush()
    }

    /// Sends an order as a raw message.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn enter(&mut self, order: &Enter, options: &Options) -> Result<(), ClientError> {
        let mut message = [0; ENTER_BYTES_MAX];
        let size = order.emit(options, &mut message);
        self.send(&message[..size])
    }

    /// Cancels an order with a raw message, whether or not its replaces are accepted. The cancel
    /// may name the original or a successor.
    ///
    /// # Errors
    /// [`ClientError`].
    pub fn cancel(&mut self, cancel: &Cancel, options: &Options) -> Result<(), ClientError> {
        let number = UserRefNum(cancel.user_ref_num.get());
        self.cancels.clear();
        match self.orders.get(Name { channel: options.user_ref_idx, number }) {
            Some(chain) => self.cancels.extend(chain.possible()),
            None => self.cancels.push(number),
        }
        let mut message = [0; CANCEL_BYTES_MAX];
        for index in 0..self.cancels.len() {
            let user_ref_num = self.cancels[index].0.into();
            let size = Cancel { user_ref_num, ..*cancel }.emit(options, &mut message);
            self.queue(&message[..size])?;
        }
        self.flush()
    }

    fn queue(&mut self, message: &[u8]) -> Result<(), ClientError> {
        match &mut self.link {
            Link::Live(live) => live.port.queue(message)?,
            Link::Lockstep(turns) => turns.queue(self.now, message)?,
        }
        if let Ok(request) = Inbound::parse(message) {
            self.orders.sent(&request, self.present(), |it| self.link.known_scale(it));
        }
        Ok(())
    }

    fn flush(&mut self) -> Result<(), ClientError> {
        match &mut self.link {
            Link::Live(live) if !self.is_batching => live.port.flush(),
            _ => Ok(()),
        }
    }

    fn scale(&mut self, symbol: Symbol) -> Result<Scale, ClientError> {
        if let Link::Live(live) = &mut self.link {
            live.port.learn_scale(symbol, &mut self.items)?;
        }
        Ok(self.link.known_scale(symbol))
    }

    /// The venue's time of day. Live, it is later than that of the last update.
    fn present(&self) -> Nanos {
        match &self.link {
            Link::Live(live) => Nanos(live.port.clock.now()),
            Link::Lockstep(_) => self.now(),
        }
    }

    fn check_open(&self) -> Result<(), ClientError> {
        if self.is_closed {
            return Err(ClientError::invalid("the venue is closed; connect again".to_owned()));
        }
        Ok(())
    }

    /// The order of a request; `None` if it has ended.
    fn open_chain(&self, number: UserRefNum) -> Result<Option<&Chain>, ClientError> {
        if !(1..self.next_number).contains(&number.0) {
            return Err(ClientError::invalid(format!(
                "the port has no order {number} today; take a number of Venue::orders"
            )));
        }
        let chain = self.orders.get(Name::plain(number)).filter(|it| !it.order.open.is_zero());
        if chain.is_some() {
            self.check_open()?;
        }
        Ok(chain)
    }
}
