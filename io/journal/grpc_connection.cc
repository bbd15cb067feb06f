#include "io/journal/grpc_connection.h"

#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <map>
#include <vector>

#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "io/clock.h"
#include "io/errno_text.h"
#include "io/thread/doorbell.h"
#include "io/thread/thread.h"
#include "wire/base/bytes.h"
#include "wire/base/check.h"

namespace starling::order {

namespace {

constexpr std::size_t grpc_prefix_bytes = 5;  // a compression flag and the message's size
constexpr std::size_t grpc_reply_bytes_max = 128u << 20;
constexpr std::int32_t grpc_window_bytes = 16 << 20;
constexpr std::size_t socket_chunk_bytes = 64u << 10;

// A TCP connection attempt. It runs on its own thread, because name resolution blocks.
struct Dial {
  io::Doorbell bell;
  std::atomic<bool> finished = false;
  io::File socket;
  std::string error;

  void run(const ServerUrl& server) {
    const addrinfo hints{.ai_socktype = SOCK_STREAM};
    addrinfo* found = nullptr;
    const int failure =
        getaddrinfo(server.host.c_str(), std::to_string(server.port).c_str(), &hints, &found);
    if (failure != 0) error = gai_strerror(failure);
    for (const addrinfo* at = found; at != nullptr && !socket.open(); at = at->ai_next) {
      socket = io::File(::socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
      const timeval timeout{.tv_sec = 2};
      const int on = 1;
      setsockopt(socket.descriptor(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
      setsockopt(socket.descriptor(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      if (connect(socket.descriptor(), at->ai_addr, at->ai_addrlen) == 0) break;
      error = io::errno_text(errno == EINPROGRESS ? ETIMEDOUT : errno);
      socket.close();
    }
    if (found != nullptr) freeaddrinfo(found);
    finished.store(true, std::memory_order_release);  // pairs with the load in Session::drive()
    bell.ring();
  }
};

std::string openssl_error() {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  return reason != nullptr ? std::string("TLS: ") + reason : "the connection was closed";
}

nghttp2_nv http2_header(std::string_view name, std::string_view value) {
  const auto text = [](std::string_view view) {  // nghttp2 copies it
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(view.data()));
  };
  return {text(name), text(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

}  // namespace

// One TCP connection and its HTTP/2 streams. Functions that return a string return an error, or "".
class GrpcConnection::Session {
 public:
  explicit Session(const ServerUrl& server) {
    nghttp2_session_callbacks* callbacks = nullptr;
    CHECK(nghttp2_session_callbacks_new(&callbacks) == 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    CHECK(nghttp2_session_client_new(&http_, callbacks, this) == 0);
    nghttp2_session_callbacks_del(callbacks);
    const std::array<nghttp2_settings_entry, 2> settings{
        {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
         {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, grpc_window_bytes}}};
    nghttp2_submit_settings(http_, NGHTTP2_FLAG_NONE, settings.data(), settings.size());
    nghttp2_session_set_local_window_size(http_, NGHTTP2_FLAG_NONE, 0, grpc_window_bytes);
    if (auto thread = io::Thread::start([dial = dial_, server] { dial->run(server); })) {
      thread->detach();
    } else {
      error_ = thread.error();
    }
  }
  ~Session() {
    nghttp2_session_del(http_);
    BIO_free_all(bio_);
  }

  void send(const ServerUrl& server, const Request& request, Done done) {
    const std::string authority = server.authority();
    const std::array headers{http2_header(":method", "POST"),
                             http2_header(":scheme", server.tls ? "https" : "http"),
                             http2_header(":authority", authority),
                             http2_header(":path", request.path),
                             http2_header("content-type", "application/grpc"),
                             http2_header("te", "trailers"),
                             http2_header("grpc-timeout", "4S"),
                             http2_header("token", request.token)};
    const nghttp2_data_provider body{.read_callback = read_request};
    const std::size_t count = headers.size() - (request.token.empty() ? 1 : 0);
    const int id = nghttp2_submit_request(http_, nullptr, headers.data(), count, &body, nullptr);
    if (id < 0) error_ = nghttp2_strerror(id);  // for example, the stream ids are exhausted
    streams_[id] = {.request = request.message,
                    .done = std::move(done),
                    .deadline = io::MonotonicClock::now() + request_timeout};
  }

  pollfd wanted() const {
    if (bio_ == nullptr) return {.fd = dial_->bell.descriptor(), .events = POLLIN};
    const bool writes = BIO_should_write(bio_) != 0;
    return {.fd = dial_->socket.descriptor(),
            .events = static_cast<short>(writes || blocked_ ? POLLIN | POLLOUT : POLLIN)};
  }

  std::string drive(const ServerUrl& server, const TlsFiles& tls, bool readable) {
    ERR_clear_error();
    // The load pairs with the store in Dial::run().
    if (error_.empty() && bio_ == nullptr && dial_->finished.load(std::memory_order_acquire)) {
      error_ = dial_->socket.open() ? begin(server, tls) : dial_->error;
    }
    if (error_.empty() && bio_ != nullptr && readable) error_ = receive();
    if (error_.empty() && bio_ != nullptr) error_ = transmit();
    if (error_.empty() && !streams_.empty() &&
        io::MonotonicClock::now() >= streams_.begin()->second.deadline) {
      error_ = "no response";
    }
    if (!error_.empty()) {
      for (auto& [id, stream] : streams_) stream.done({.error = error_});
    }
    return error_;
  }

 private:
  struct Stream {
    std::shared_ptr<const std::string> request;
    Done done;
    Instant deadline{};
    std::size_t sent = 0;  // including the prefix
    Reply reply = {};
  };

  std::string begin(const ServerUrl& server, const TlsFiles& files) {
    BIO_socket_nbio(dial_->socket.descriptor(), 1);
    bio_ = BIO_new_socket(dial_->socket.descriptor(), BIO_NOCLOSE);
    CHECK(bio_ != nullptr);
    if (!server.tls) return {};
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> owner(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
    SSL_CTX* const context = owner.get();
    CHECK(context != nullptr);
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_read_ahead(context, 1);
    SSL_CTX_set_alpn_protos(context, reinterpret_cast<const unsigned char*>("\2h2"), 3);
    // By default, OpenSSL asks for the passphrase of an encrypted key on the terminal.
    SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return 0; });
    if (files.authorities.empty()
            ? SSL_CTX_set_default_verify_paths(context) != 1
            : SSL_CTX_load_verify_file(context, files.authorities.c_str()) != 1) {
      return "cannot load the certificate authorities: file=" + files.authorities;
    }
    if (!files.certificate.empty() &&
        (SSL_CTX_use_certificate_chain_file(context, files.certificate.c_str()) != 1 ||
         SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM) != 1)) {
      return "cannot load the client certificate and its key: file=" + files.certificate;
    }
    BIO* const filter = BIO_new_ssl(context, 1);
    CHECK(filter != nullptr);
    bio_ = BIO_push(filter, bio_);
    BIO_get_ssl(filter, &ssl_);
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl_), server.host.c_str()) != 1) {
      CHECK(SSL_set1_host(ssl_, server.host.c_str()) == 1);
      SSL_ctrl(ssl_, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
               const_cast<char*>(server.host.c_str()));
    }
    ERR_clear_error();
    return {};
  }

  // The result of a read or write that has transferred nothing.
  std::string io_error() const {
    if (BIO_should_retry(bio_)) return {};
    const long verdict = ssl_ != nullptr ? SSL_get_verify_result(ssl_) : X509_V_OK;
    if (verdict == X509_V_OK) return openssl_error();
    return std::string("invalid server certificate: ") + X509_verify_cert_error_string(verdict);
  }

  std::string receive() {
    std::array<std::uint8_t, socket_chunk_bytes> buffer;
    for (;;) {
      std::size_t size = 0;
      if (BIO_read_ex(bio_, buffer.data(), buffer.size(), &size) != 1) return io_error();
      const ssize_t used = nghttp2_session_mem_recv(http_, buffer.data(), size);
      if (used < 0) return nghttp2_strerror(static_cast<int>(used));
    }
  }

  // Collects the frames, so that a small request needs one TLS record and one system call.
  std::string transmit() {
    for (blocked_ = false;;) {
      while (output_.size() < socket_chunk_bytes) {
        const std::uint8_t* data = nullptr;
        const ssize_t size = nghttp2_session_mem_send(http_, &data);
        if (size < 0) return nghttp2_strerror(static_cast<int>(size));
        if (size == 0) break;
        output_.insert(output_.end(), data, data + size);
      }
      if (output_.empty()) {
        return nghttp2_session_want_read(http_) != 0 ? "" : "the server ended the HTTP/2 session";
      }
      std::size_t size = 0;
      if (BIO_write_ex(bio_, output_.data(), output_.size(), &size) != 1) {
        blocked_ = BIO_should_write(bio_) != 0;
        return io_error();
      }
      output_.erase(output_.begin(), output_.begin() + static_cast<std::ptrdiff_t>(size));
    }
  }

  static Stream* find(void* self, std::int32_t id) {
    auto& streams = static_cast<Session*>(self)->streams_;
    const auto found = streams.find(id);
    return found == streams.end() ? nullptr : &found->second;
  }

  static ssize_t read_request(nghttp2_session*, std::int32_t id, std::uint8_t* to, std::size_t size,
                              std::uint32_t* flags, nghttp2_data_source*, void* self) {
    Stream& stream = *find(self, id);
    std::array<std::byte, grpc_prefix_bytes> prefix{};
    Writer(MutableBytes(prefix).subspan(1)).u32(static_cast<std::uint32_t>(stream.request->size()));
    Writer out(MutableBytes(reinterpret_cast<std::byte*>(to), size));
    std::size_t skip = stream.sent;
    for (const Bytes part : {Bytes(prefix), as_bytes(*stream.request)}) {
      const Bytes rest = part.subspan(std::min(skip, part.size()));
      skip -= part.size() - rest.size();
      out.put(rest.first(std::min(rest.size(), out.space())));
    }
    stream.sent += out.size();
    if (stream.sent == prefix.size() + stream.request->size()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(out.size());
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                       std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                       std::uint8_t, void* self) {
    Stream* const stream = find(self, frame->hd.stream_id);
    if (stream == nullptr) return 0;
    const std::string_view key(reinterpret_cast<const char*>(name), name_size);
    const std::string_view text(reinterpret_cast<const char*>(value), value_size);
    if (key == "grpc-message") stream->reply.error = text;
    std::uint8_t code = 0;
    if (key == "grpc-status" && std::from_chars(text.begin(), text.end(), code).ec == std::errc()) {
      stream->reply.code = Code{code};
    }
    return 0;
  }

  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t id, const std::uint8_t* data,
                     std::size_t size, void* self) {
    Stream* const stream = find(self, id);
    if (stream == nullptr) return 0;
    std::string& message = stream->reply.message;
    message.append(reinterpret_cast<const char*>(data), size);
    return message.size() <= grpc_reply_bytes_max ? 0 : NGHTTP2_ERR_CALLBACK_FAILURE;
  }

  static int on_close(nghttp2_session*, std::int32_t id, std::uint32_t, void* self) {
    auto node = static_cast<Session*>(self)->streams_.extract(id);
    if (node.empty()) return 0;
    Reply& reply = node.mapped().reply;
    Reader in(as_bytes(reply.message));
    const bool plain = in.u8() == 0;
    const std::size_t size = in.u32();
    if (reply.code == Code::ok && !(in.ok() && plain && size == in.left())) reply = {};
    if (reply.code != Code::ok && reply.error.empty()) reply.error = "no valid gRPC response";
    reply.message.erase(0, grpc_prefix_bytes);
    node.mapped().done(std::move(reply));
    return 0;
  }

  const std::shared_ptr<Dial> dial_ = std::make_shared<Dial>();
  nghttp2_session* http_ = nullptr;
  BIO* bio_ = nullptr;  // null until the dial has finished
  SSL* ssl_ = nullptr;  // owned by bio_
  std::map<std::int32_t, Stream> streams_;
  std::vector<std::uint8_t> output_;
  bool blocked_ = false;  // output_ waits for space in the socket
  std::string error_;
};

GrpcConnection::GrpcConnection(ServerUrl server, TlsFiles tls)
    : server_(std::move(server)), tls_(std::move(tls)) {}
GrpcConnection::~GrpcConnection() = default;
GrpcConnection::GrpcConnection(GrpcConnection&&) noexcept = default;

void GrpcConnection::send(const Request& request, Done done) {
  if (!session_) session_ = std::make_unique<Session>(server_);
  session_->send(server_, request, std::move(done));
}

pollfd GrpcConnection::wanted() const {
  return session_ ? session_->wanted() : pollfd{.fd = -1};
}

void GrpcConnection::drive(bool readable) {
  if (session_ && !session_->drive(server_, tls_, readable).empty()) session_.reset();
}

}  // namespace starling::order
