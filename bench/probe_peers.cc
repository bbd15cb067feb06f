#include "bench/probe_peers.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <thread>
#include <vector>

#include "wire/base/check.h"
#include "wire/envelope.h"
#include "wire/messages.h"

namespace starling::bench {

namespace {

// Responds on behalf of every member that the engine does not host, one datagram at a time.
class PingResponder {
 public:
  explicit PingResponder(Shared& shared)
      : shared_(shared), workspace_(EnvelopeDecoder::workspace_bytes({})) {}

  // Writes the response of member `number` to `buffer`. Returns its size, or 0 for no response.
  std::size_t answer(std::uint32_t number, Bytes datagram, MutableBytes buffer) {
    if (number >= members_limit || dead(number)) {
      count_ping(number);
      return 0;
    }
    EnvelopeDecoder envelope_decoder({}, workspace_);
    const EnvelopeDecoder::Result decoded =
        envelope_decoder.decode_envelope(datagram, {.compress = false}, cipher_, parts_);
    Writer out(buffer);
    for (const Bytes part : std::span(parts_).first(decoded.parts)) {
      Scratch scratch;
      const auto type = static_cast<MessageType>(part.front());
      if (type == MessageType::ping) {
        const auto ping = decode_ping(part.subspan(1), scratch);
        CHECK(ping.has_value());
        count_ping(number);
        encode(Ack{.sequence = ping->sequence, .payload = {}}, out);
        break;
      }
      if (type == MessageType::indirect_ping) {
        // Respond for the target directly, without relaying a ping.
        const auto ping = decode_indirect_ping(part.subspan(1), scratch);
        CHECK(ping.has_value());
        if (!dead(number_of(ping->target))) {
          encode(Ack{.sequence = ping->sequence, .payload = {}}, out);
        } else if (ping->nack) {
          encode(Nack{.sequence = ping->sequence}, out);
        }
        break;
      }
    }
    return out.size();
  }

 private:
  // There is a single writer, so no atomic read-modify-write is needed.
  void count_ping(std::uint32_t number) {
    shared_.pings.store(shared_.pings.load(std::memory_order_relaxed) + 1,
                        std::memory_order_relaxed);
    if (number >= members_limit || shared_.seen[number].load(std::memory_order_relaxed)) return;
    shared_.seen[number].store(1, std::memory_order_relaxed);
    shared_.probed.store(shared_.probed.load(std::memory_order_relaxed) + 1,
                         std::memory_order_relaxed);
  }
  bool dead(std::uint32_t number) const {
    return shared_.killed[number].load(std::memory_order_relaxed) != 0;
  }

  Shared& shared_;
  std::vector<std::byte> workspace_;
  std::array<Bytes, 64> parts_;
  Cipher cipher_{Keyring{}};
};

}  // namespace

IpAddress address_of(std::uint32_t number) {
  return IpAddress::v4(127, static_cast<std::uint8_t>(64 + (number >> 16)),
                       static_cast<std::uint8_t>(number >> 8), static_cast<std::uint8_t>(number));
}
std::uint32_t number_of(Bytes address) {
  CHECK(address.size() == 4);
  return (static_cast<std::uint32_t>(address[1]) - 64) << 16 |
         static_cast<std::uint32_t>(address[2]) << 8 | static_cast<std::uint32_t>(address[3]);
}

// Every datagram gets one record back. An empty response holds only the member's number.
void answer_through(RingLink& link, Shared& shared) {
  PingResponder responder(shared);
  while (!shared.stop.load(std::memory_order_relaxed)) {
    const std::size_t taken = link.requests.second.drain(64, [&](Bytes record) {
      std::uint32_t number = 0;
      std::memcpy(&number, record.data(), sizeof number);
      MutableBytes buffer = link.responses.first.claim(256);
      while (buffer.empty()) {
        std::this_thread::yield();
        if (shared.stop.load(std::memory_order_relaxed)) return;
        buffer = link.responses.first.claim(256);
      }
      std::memcpy(buffer.data(), &number, sizeof number);
      const std::size_t bytes =
          responder.answer(number, record.subspan(sizeof number), buffer.subspan(sizeof number));
      link.responses.first.commit(sizeof number + bytes);
    });
    if (taken == 0) std::this_thread::yield();
  }
}

void answer_socket(Shared& shared) {
  constexpr std::size_t batch = 64;
  const int socket = ::socket(AF_INET, SOCK_DGRAM, 0);
  CHECK(socket >= 0);
  const int on = 1, buffer = 8 << 20;
  ::setsockopt(socket, IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
  ::setsockopt(socket, SOL_SOCKET, SO_RCVBUFFORCE, &buffer, sizeof buffer);
  ::setsockopt(socket, SOL_SOCKET, SO_SNDBUFFORCE, &buffer, sizeof buffer);
  sockaddr_in any{};
  any.sin_family = AF_INET;
  any.sin_port = htons(member_port);
  if (::bind(socket, reinterpret_cast<const sockaddr*>(&any), sizeof any) != 0) {
    std::perror(
        "probe_bench: failed to bind 0.0.0.0:7946 (run it in a network namespace: unshare -n)");
    ::_exit(1);
  }
  constexpr std::size_t control_bytes = CMSG_SPACE(sizeof(in_pktinfo));
  std::array<std::array<std::byte, 2048>, batch> in_buffers;
  std::array<std::array<std::byte, 256>, batch> out_buffers;
  struct alignas(cmsghdr) Control {
    std::array<std::byte, control_bytes> bytes;
  };
  std::array<Control, batch> controls{};
  std::array<sockaddr_in, batch> peers{};
  std::array<iovec, batch> in_vectors{}, out_vectors{};
  std::array<mmsghdr, batch> in{}, out{};
  PingResponder responder(shared);
  const pid_t parent = ::getppid();
  while (::getppid() == parent) {
    for (std::size_t i = 0; i < batch; ++i) {
      in_vectors[i] = {in_buffers[i].data(), in_buffers[i].size()};
      in[i].msg_hdr = {.msg_name = &peers[i],
                       .msg_namelen = sizeof peers[i],
                       .msg_iov = &in_vectors[i],
                       .msg_iovlen = 1,
                       .msg_control = controls[i].bytes.data(),
                       .msg_controllen = control_bytes,
                       .msg_flags = 0};
    }
    const int got = ::recvmmsg(socket, in.data(), batch, MSG_WAITFORONE, nullptr);
    if (got <= 0) continue;
    unsigned answers = 0;
    for (std::size_t i = 0; i < static_cast<std::size_t>(got); ++i) {
      cmsghdr* const control = CMSG_FIRSTHDR(&in[i].msg_hdr);
      if (control == nullptr || control->cmsg_type != IP_PKTINFO) continue;
      in_pktinfo info;
      std::memcpy(&info, CMSG_DATA(control), sizeof info);
      std::array<std::byte, 4> destination;
      std::memcpy(destination.data(), &info.ipi_addr, destination.size());
      const std::size_t bytes = responder.answer(
          number_of(destination), Bytes(in_buffers[i]).first(in[i].msg_len), out_buffers[i]);
      if (bytes == 0) continue;
      // Respond from the address that the ping was sent to.
      info = {.ipi_ifindex = 0, .ipi_spec_dst = info.ipi_addr, .ipi_addr = {}};
      std::memcpy(CMSG_DATA(control), &info, sizeof info);
      out_vectors[answers] = {out_buffers[i].data(), bytes};
      out[answers].msg_hdr = in[i].msg_hdr;
      out[answers].msg_hdr.msg_iov = &out_vectors[answers];
      out[answers].msg_hdr.msg_controllen = control_bytes;
      ++answers;
    }
    for (unsigned done = 0; done < answers;) {
      const int sent = ::sendmmsg(socket, out.data() + done, answers - done, 0);
      if (sent <= 0) break;
      done += static_cast<unsigned>(sent);
    }
  }
  ::_exit(0);
}

}  // namespace starling::bench
