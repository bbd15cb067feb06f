// Poller: an epoll instance whose descriptors are identified by tags.
//
// Owned by SocketTransport and used only by the shard's thread.
#pragma once

#include <sys/epoll.h>

#include "io/file.h"
#include "wire/base/types.h"

namespace starling::io {

// Identifies a registered descriptor. For a stream, `slot` is its row in StreamRows and `serial`
// counts the reuses of that row. A stale event for an earlier stream in the row has a different
// serial.
struct PollTag {
  enum class Kind : std::uint8_t { wake, datagrams, listener, stream };
  Kind kind{};
  std::uint16_t slot = 0;
  std::uint32_t serial = 0;

  // Encodes the tag for `epoll_event::data`.
  std::uint64_t packed() const {
    return std::uint64_t{serial} << 32 | std::uint64_t{slot} << 8 |
           static_cast<std::uint64_t>(kind);
  }
  // Decodes the result of packed().
  static PollTag from(std::uint64_t packed) {
    return {static_cast<Kind>(packed & 0xff), static_cast<std::uint16_t>((packed >> 8) & 0xffff),
            static_cast<std::uint32_t>(packed >> 32)};
  }
};

class Poller {
 public:
  // Creates the epoll instance. Check open() before use.
  Poller() : epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}
  // Returns false if the epoll instance could not be created.
  bool open() const { return epoll_.open(); }
  // Returns the epoll descriptor, which the Poller owns.
  int descriptor() const { return epoll_.descriptor(); }

  // Registers `descriptor` for `events`, a mask of EPOLL* flags.
  // Returns false and sets errno on failure, for example at the limit on epoll watches.
  bool add(int descriptor, PollTag tag, std::uint32_t events) {
    return control(EPOLL_CTL_ADD, descriptor, tag, events);
  }
  // Replaces the tag and the event mask of a registered descriptor. Errors are ignored.
  void change(int descriptor, PollTag tag, std::uint32_t events) {
    control(EPOLL_CTL_MOD, descriptor, tag, events);
  }
  // Call before closing a descriptor, which stays registered while a forked child has a copy.
  // Errors are ignored.
  void remove(int descriptor) { control(EPOLL_CTL_DEL, descriptor, {}, 0); }

 private:
  bool control(int operation, int descriptor, PollTag tag, std::uint32_t events) {
    epoll_event event{};
    event.events = events;
    event.data.u64 = tag.packed();
    return ::epoll_ctl(epoll_.descriptor(), operation, descriptor, &event) == 0;
  }

  File epoll_;
};

}  // namespace starling::io
