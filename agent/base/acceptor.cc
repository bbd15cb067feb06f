#include "agent/base/acceptor.h"

#include <cerrno>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "io/errno_text.h"
#include "io/storage/text_file.h"

namespace starling::agent {
namespace {

constexpr int accepts_per_iteration = 64;
constexpr Duration accept_backoff = std::chrono::milliseconds(200);

// Both options fail harmlessly on a UNIX socket.
void tune_for_streaming(int socket) {
  // The servers batch their output themselves.
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  // By default a socket becomes writable only after megabytes have been read, and a slow client
  // would look stalled.
  const int unsent_bytes_max = 256 << 10;
  setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes_max, sizeof unsent_bytes_max);
}

}  // namespace

Acceptor::Acceptor(EventLoop& loop, Log& log, ListenSocket listen_socket, Names names,
                   OnConnection on_connection)
    : loop_(loop),
      log_(log),
      listen_socket_(std::move(listen_socket)),
      names_(std::move(names)),
      on_connection_(std::move(on_connection)) {
  loop_.watch(listen_socket_.descriptor(), POLLIN, [this](short) { accept_pending(); });
  if (listen_socket_.path().empty()) return;
  const auto exists = [path = listen_socket_.path()] { return std::size_t{io::file_exists(path)}; };
  file_watch_.emplace(loop_, exists, [this] {
    restore_file();
    return false;  // the absence never becomes the accepted state
  });
}

void Acceptor::restore_file() {
  loop_.forget(listen_socket_.descriptor());
  const auto reopened = listen_socket_.reopen();
  loop_.watch(listen_socket_.descriptor(), POLLIN, [this](short) { accept_pending(); });
  log_.refused(names_.kind)
      .warn("{}: The socket {} was removed; {}", names_.server, listen_socket_.path(),
            reopened ? "created it again" : "restore its directory: " + reopened.error());
}

Acceptor::~Acceptor() {
  loop_.cancel(backoff_timer_);
  loop_.forget(listen_socket_.descriptor());
}

void Acceptor::update_interest() {
  loop_.change(listen_socket_.descriptor(), backoff_timer_ != 0 ? short{0} : short{POLLIN});
}

void Acceptor::accept_pending() {
  batch_ended_ = false;
  for (int i = 0; i < accepts_per_iteration && !batch_ended_; ++i) {
    auto connection = listen_socket_.accept_connection();
    if (!connection) {
      const int error = connection.error();
      if (error != EAGAIN && error != EINTR && error != ECONNABORTED) back_off(error);
      return;
    }
    tune_for_streaming(connection->socket.descriptor());
    on_connection_(std::move(*connection));
  }
}

void Acceptor::back_off(int error) {
  log_.refused(names_.kind)
      .err("{}: Failed to accept client: {}", names_.server, io::errno_text(error));
  loop_.cancel(backoff_timer_);
  backoff_timer_ = loop_.after(accept_backoff, [this] {
    backoff_timer_ = 0;
    update_interest();
  });
  update_interest();
}

}  // namespace starling::agent
