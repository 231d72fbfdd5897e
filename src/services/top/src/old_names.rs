//! Names of released versions that still work.

use crate::health::Watcher;
use crate::reading::Span;
use crate::screen::{Model, Theme};

#[doc(hidden)]
impl Watcher {
    pub fn look(&mut self) {
        self.poll();
    }

    pub fn seen(&self) -> Result<&Span, &str> {
        self.readings()
    }
}

#[doc(hidden)]
impl Model {
    pub fn renew(&mut self) {
        self.refresh();
    }
}

#[doc(hidden)]
impl Theme {
    #[must_use]
    pub fn of_environment() -> Self {
        Self::from_environment()
    }
}
