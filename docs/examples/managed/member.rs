// Joins a cluster, lists its members and responds to queries: member NAME BIND SEED KEY
// A larger program would generate the declarations with bindgen.
use std::ffi::{c_void, CStr, CString};
use std::os::raw::{c_char, c_int};
use std::{env, mem, process, ptr, slice};

const EINTR: c_int = -17;
const NAME_LOST: c_int = 9;
const QUERY: c_int = 14;

#[repr(C)]
struct Member {
    name: *const c_char,
    address: [u16; 12],
    state: c_int,
    member_index: u32,
    tags: *const c_void,
    tag_count: usize,
}

// The leading fields of starling_event. The library writes at most `size` bytes.
#[repr(C)]
struct Event {
    size: usize,
    kind: c_int,
    result: c_int,
    request_id: i64,
    name: *const c_char,
    sender: *const c_char,
    payload: *const u8,
    payload_bytes: usize,
    pairs: *const c_void,
    pair_count: usize,
    address: [u16; 12],
    member_index: u32,
    state: c_int,
    count: u64,
    query_id: u64,
}

#[link(name = "starling")]
extern "C" {
    fn starling_config_new() -> *mut c_void;
    fn starling_config_set(config: *mut c_void, key: *const c_char, value: *const c_char) -> c_int;
    fn starling_config_free(config: *mut c_void);
    fn starling_start(config: *mut c_void, node: *mut *mut c_void) -> c_int;
    fn starling_members(node: *mut c_void, members: *mut *mut Member) -> c_int;
    fn starling_next_event(node: *mut c_void, event: *mut Event, timeout_ms: c_int) -> c_int;
    fn starling_respond(node: *mut c_void, query_id: u64, payload: *const u8, bytes: usize) -> i64;
    fn starling_stop(node: *mut c_void, leave_timeout_ms: c_int) -> c_int;
    fn starling_free(list: *mut c_void);
    fn starling_last_error() -> *const c_char;
}

fn check(result: c_int) -> usize {
    if result < 0 {
        let message = unsafe { CStr::from_ptr(starling_last_error()) };
        eprintln!("{}", message.to_string_lossy());
        process::exit(1);
    }
    result as usize
}

fn main() {
    let keys = ["node_name", "bind", "start_join", "encrypt_key"];
    unsafe {
        let config = starling_config_new();
        for (key, value) in keys.iter().zip(env::args().skip(1)) {
            let (key, value) = (CString::new(*key).unwrap(), CString::new(value).unwrap());
            starling_config_set(config, key.as_ptr(), value.as_ptr());
        }
        let mut node = ptr::null_mut();
        check(starling_start(config, &mut node));
        starling_config_free(config);

        let mut members = ptr::null_mut();
        let count = check(starling_members(node, &mut members));
        for member in slice::from_raw_parts(members, count) {
            println!("{}", CStr::from_ptr(member.name).to_string_lossy());
        }
        starling_free(members.cast());

        let mut event: Event = mem::zeroed();
        event.size = mem::size_of::<Event>();
        while event.kind != NAME_LOST {
            let result = starling_next_event(node, &mut event, -1);
            if result == EINTR {
                continue; // a signal handler has run; check its flag here
            }
            if check(result) == 1 && event.kind == QUERY {
                starling_respond(node, event.query_id, b"pong".as_ptr(), 4);
            }
        }
        starling_stop(node, 5000);
    }
}
