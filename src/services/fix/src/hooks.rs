//! The FIX engine's callbacks: authenticates logons, and passes application messages on.

use std::net::IpAddr;

use async_trait::async_trait;
use ironfix_core::message::{MsgType, RawMessage};
use ironfix_engine::{
    Application, InboundLoss, InboundLossCause, OutboundMessage, RejectReason, SendVerdict,
    SessionId,
};

use crate::counters::COUNTS;
use crate::fields::text;
use crate::session::Session;

/// The released name, which `RUST_LOG` filters match.
const LOG_TARGET: &str = "rialto_fix::gateway";

tokio::task_local! {
    /// The source address of the connection whose Logon is being checked.
    pub(crate) static PEER: IpAddr;
}

#[async_trait]
impl Application for Session {
    async fn on_create(&self, _session: &SessionId) {}

    async fn on_logon(&self, _session: &SessionId) {
        COUNTS.logons.add(1);
        tracing::info!(target: LOG_TARGET, "{}: logged on", self.settings.comp_id);
    }

    async fn on_logout(&self, _session: &SessionId) {}

    /// Messages that the engine dropped do not count as processed, so the broker is asked to resend
    /// them.
    async fn on_inbound_lost(&self, _session: &SessionId, loss: &InboundLoss) {
        if loss.cause() == InboundLossCause::DispatcherStopped {
            self.session_state().mark_inbound_lost();
        }
    }

    async fn to_admin(&self, _message: &mut OutboundMessage, _session: &SessionId) {}

    async fn from_admin(
        &self,
        message: &RawMessage<'_>,
        _session: &SessionId,
    ) -> Result<(), RejectReason> {
        if *message.msg_type() == MsgType::Logon {
            self.authenticate(message)?;
        }
        self.on_inbound(message.msg_type());
        Ok(())
    }

    async fn to_app(&self, _message: &mut OutboundMessage, _session: &SessionId) {}

    /// Approves every outbound message. The default would allocate a future for each.
    fn to_app_checked<'a>(
        &'a self,
        _message: &'a mut OutboundMessage,
        _session: &'a SessionId,
    ) -> SendVerdict<'a> {
        SendVerdict::ready(Ok(()))
    }

    async fn from_app(
        &self,
        message: &RawMessage<'_>,
        _session: &SessionId,
    ) -> Result<(), RejectReason> {
        self.on_inbound(message.msg_type());
        self.await_capacity().await;
        self.on_application_message(message).await
    }
}

/// Compares secrets in constant time.
fn constant_time_eq(secret: &[u8], other: &[u8]) -> bool {
    let differences = secret.iter().zip(other).fold(0, |all, (one, other)| all | (one ^ other));
    secret.len() == other.len() && differences == 0
}

impl Session {
    /// Checks a Logon's source address and its password, which is the port's secret.
    fn authenticate(&self, message: &RawMessage<'_>) -> Result<(), RejectReason> {
        let comp_id = &self.settings.comp_id;
        let peer = PEER.try_with(|peer| *peer).ok();
        let from = || peer.map_or_else(|| "an unknown address".to_owned(), |peer| peer.to_string());
        if !peer.is_some_and(|peer| self.settings.allows(peer)) {
            tracing::warn!(
                target: LOG_TARGET,
                "{comp_id}: logon rejected: {} is not in the allowlist",
                from()
            );
            return Err(RejectReason::new(99, "source address is not in the allowlist"));
        }
        let password = text(message, 554).unwrap_or_default().to_ascii_uppercase();
        if !constant_time_eq(self.secret.reveal().as_bytes(), password.as_bytes()) {
            COUNTS.wrong_passwords.add(1);
            tracing::warn!(
                target: LOG_TARGET,
                "{comp_id}: logon rejected: wrong Password(554) from {}",
                from()
            );
            return Err(RejectReason::new(99, "wrong Password(554)").with_ref_tag(554));
        }
        Ok(())
    }
}
