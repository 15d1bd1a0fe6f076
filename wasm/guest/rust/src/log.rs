// SPDX-License-Identifier: Apache-2.0

//! Lines for the node's log.

/// The severity of a log line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    /// Written only if the node's log level is `debug`.
    Debug = 0,
    /// A normal event.
    Info = 1,
    /// Something unexpected.
    Warn = 2,
    /// A failure. Logging it does not fail the callback.
    Error = 3,
}

/// Writes a line to the node's log. The host truncates it to 1 KiB and limits the rate.
///
/// Only a guest that calls this imports `nervix_log`. Outside a module it does nothing.
#[inline]
pub fn log(level: LogLevel, text: &str) {
    #[cfg(target_arch = "wasm32")]
    {
        #[link(wasm_import_module = "env")]
        unsafe extern "C" {
            fn nervix_log(level: i32, text: *const u8, size: usize);
        }
        // SAFETY: the host's function has this type, and only reads the text during the call.
        unsafe { nervix_log(level as i32, text.as_ptr(), text.len()) }
    }
    #[cfg(not(target_arch = "wasm32"))]
    let _ = (level, text);
}
