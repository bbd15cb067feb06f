// ChunkSource: a response body that is produced in chunks, because it is long or not yet available.
//
// The server owns it and reads it as fast as the client does. The server destroys it after the last
// chunk or when the client disconnects. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace starling::agent {

class ChunkSource {
 public:
  enum class Then : std::uint8_t {
    more,  // call read() again; after an empty chunk, other requests are served first
    wait,  // call read() again after wake()
    end,
    failed,  // the body is incomplete, and the chunk is the error
  };
  virtual ~ChunkSource() = default;

  // Appends the next chunk to `out`, which is empty: tens of KiB, or nothing. Must take well under
  // a millisecond, because it blocks the event loop.
  virtual Then read(std::string& out) = 0;
  // Called once, before the first read(). `wake` may be called at any time, even after the body is
  // destroyed. A client that vanishes without closing its connection is detected only on a write,
  // so a body that waits for long should send a keepalive periodically.
  virtual void on_wake(std::function<void()> /*wake*/) {}
};

}  // namespace starling::agent
