//! Answers participants' questions about their session. Questions and answers are debug packets
//! outside the sequenced stream.

use rialto_net::Transport;
use rialto_protocol::types::PortKind;
use rialto_protocol::wire::inquiry::{Answer, Question};

use super::connection::LoginState;
use crate::core::Core;

impl Core {
    /// Answers a question of a session that is up.
    pub(crate) fn answer<T: Transport>(
        &mut self,
        slot: u32,
        question: Question,
        transport: &mut T,
    ) {
        let Some(connection) = &self.connections[slot as usize] else { return };
        let LoginState::Up { port, epoch } = connection.login else { return };
        let Some(port) = self.ports.get(port) else { return };
        let answer = match question {
            Question::Version => Answer::Version(self.market.rules.version()),
            // Operators have no orders.
            _ if port.kind == PortKind::Admin => return,
            // This question only concerns refused logins.
            Question::Refusal => return,
            Question::Session => Answer::Session {
                next: self.ports.stream_of(port).last_sequence() + 1,
                orders: port.disconnect,
                grace_ms: port.grace_ms,
                login: Some(epoch),
            },
            Question::Instrument(symbol) => {
                let price_decimals = self.market.price_decimals.get(&symbol).copied();
                Answer::Instrument { symbol, price_decimals }
            }
        };
        connection.socket.send_text(&answer, transport);
    }
}
