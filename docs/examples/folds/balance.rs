//! The balance of an account. Each message of the stream is an amount in cents, such as `250` or `-30`.
//! Other numbers, such as `2.5`, and an overflow stop the fold, because the balance would be wrong.

#![no_std]

use core::{arch::wasm32, panic::PanicInfo, slice, str};

/// The server writes the state and each message to memory that it gets here. Nothing needs to be freed:
/// the server starts a new instance when this one has too much memory.
#[no_mangle]
pub extern "C" fn alloc(length: usize) -> *mut u8 {
    extern "C" {
        static __heap_base: u8;
    }
    static mut NEXT: usize = 0;
    unsafe {
        let start = NEXT.max(&__heap_base as *const u8 as usize);
        NEXT = start + length;
        let size = wasm32::memory_size(0) << 16;
        if NEXT > size && wasm32::memory_grow(0, ((NEXT - size) >> 16) + 1) == usize::MAX {
            wasm32::unreachable(); // there is no more memory
        }
        start as *mut u8
    }
}

/// Returns the new state: its address in the upper 32 bits, its length in the lower ones.
///
/// # Safety
/// The server passes the address and the length of the state and of the message.
#[no_mangle]
pub unsafe extern "C" fn fold(
    state: *const u8,
    state_len: usize,
    message: *const u8,
    len: usize,
) -> u64 {
    let balance = integer(slice::from_raw_parts(state, state_len)).unwrap_or(0); // at first, it is empty
    let message = slice::from_raw_parts(message, len).trim_ascii();
    let amount = match (integer(message), message) {
        (Some(amount), _) => amount,
        (None, [b'-' | b'0'..=b'9', ..]) => wasm32::unreachable(),
        (None, _) => 0, // ignores messages that are no numbers
    };
    match balance.checked_add(amount) {
        Some(balance) => text_of(balance),
        None => wasm32::unreachable(),
    }
}

/// The state's content type; without this function, it is application/octet-stream.
#[no_mangle]
pub extern "C" fn content_type() -> u64 {
    result(b"application/json")
}

fn integer(text: &[u8]) -> Option<i64> {
    str::from_utf8(text).ok()?.parse().ok()
}

fn text_of(number: i64) -> u64 {
    let text = unsafe { slice::from_raw_parts_mut(alloc(20), 20) };
    let mut start = text.len();
    let mut left = number.unsigned_abs();
    while left > 0 || start == text.len() {
        start -= 1;
        text[start] = b'0' + (left % 10) as u8;
        left /= 10;
    }
    if number < 0 {
        start -= 1;
        text[start] = b'-';
    }
    result(&text[start..])
}

fn result(text: &[u8]) -> u64 {
    (text.as_ptr() as u64) << 32 | text.len() as u64
}

#[panic_handler]
fn panic(_: &PanicInfo) -> ! {
    wasm32::unreachable()
}
