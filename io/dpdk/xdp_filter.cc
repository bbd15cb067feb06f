#include "io/dpdk/xdp_filter.h"

#include <bpf/bpf.h>
#include <dlfcn.h>
#include <xdp/xsk.h>

#include <map>
#include <thread>

#include "io/advertise.h"
#include "io/clock.h"
#include "io/errno_text.h"

namespace starling::io {

namespace {

// The descriptors of the driver's sockets, by the NIC's queue.
std::map<std::uint32_t, int> unattached_sockets;

// Returns the result of `create(config)`: 0, or a negative errno.
template <class Create>
int create_without_program(xsk_socket** socket, std::uint32_t queue, xsk_socket_config config,
                           const Create& create) {
  if ((config.libbpf_flags & XSK_LIBBPF_FLAGS__INHIBIT_PROG_LOAD) != 0) return create(config);
  config.libbpf_flags |= XSK_LIBBPF_FLAGS__INHIBIT_PROG_LOAD;
  // The kernel releases the queues of a killed process in the background.
  const Instant until = MonotonicClock::now() + std::chrono::seconds(2);
  int result = 0;
  while ((result = create(config)) == -EBUSY && MonotonicClock::now() < until)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  if (result == 0) unattached_sockets[queue] = xsk_socket__fd(*socket);
  return result;
}

// A condition on one byte of a frame.
struct ByteTest {
  std::size_t offset;
  int value;
  int mask = 0xff;
};

// Returns the conditions for a datagram to `address`, in ascending order of their offsets.
std::vector<ByteTest> datagram_tests(const LocalAddress& local, const IpAddress& address) {
  std::vector<ByteTest> tests;
  const auto bytes = [&](std::size_t offset, Bytes values) {
    for (const std::byte value : values) tests.push_back({offset++, std::to_integer<int>(value)});
  };
  const auto word = [&](std::size_t offset, int value, int mask = 0xffff) {
    tests.push_back({offset, value >> 8, mask >> 8});
    tests.push_back({offset + 1, value & 0xff, mask & 0xff});
  };
  constexpr std::size_t ip = ethernet_bytes;
  bytes(0, local.mac.octets);
  if (address.bytes().size() == 4) {
    word(12, ethertype_ipv4);
    tests.push_back({ip, 0x45});  // no options
    word(ip + 6, 0, 0x3fff);      // no fragment
    tests.push_back({ip + 9, protocol_udp});
    bytes(ip + 16, address.bytes());
  } else {
    word(12, ethertype_ipv6);
    tests.push_back({ip + 6, protocol_udp});
    bytes(ip + 24, address.bytes());
  }
  word(headers_bytes(address) - udp_bytes + 2, local.port);
  return tests;
}

// A wildcard must not match all addresses, because the host may route for other members.
std::vector<IpAddress> steered_addresses(InterfaceIndex interface, const LocalAddress& local) {
  if (!local.any) return {local.address};
  constexpr std::size_t addresses_max = 16;  // each one slows the kernel's frames
  std::vector<IpAddress> addresses;
  const std::optional<KernelLink> link = kernel_link(interface);
  for (const InterfaceAddress& each : interface_addresses(false)) {
    if (link && each.interface == link->name && addresses.size() < addresses_max)
      addresses.push_back(each.address);
  }
  return addresses;
}

// Assembles an eBPF program (RFC 9669) from rules, of which the first matching one applies.
class XdpProgram {
 public:
  explicit XdpProgram(const File& sockets) : sockets_(sockets.descriptor()) {}

  void redirect_if(std::span<const ByteTest> tests) {
    constexpr std::size_t frame_bytes_max = ethernet_bytes + 1500;  // fits into each mbuf
    const std::size_t first = code_.size();
    load(BPF_W, frame, context, offsetof(xdp_md, data));
    load(BPF_W, frame_end, context, offsetof(xdp_md, data_end));
    skip_if_offset(frame_bytes_max, BPF_JLT);
    skip_if_offset(tests.back().offset + 1, BPF_JGT);
    for (const ByteTest& test : tests) {
      load(BPF_B, scratch, frame, test.offset);
      add({.code = BPF_ALU64 | BPF_AND, .dst_reg = scratch, .imm = test.mask});
      add({.code = BPF_JMP | BPF_JNE, .dst_reg = scratch, .off = next_rule, .imm = test.value});
    }
    redirect();
    for (std::size_t i = first; i < code_.size(); ++i) {
      if (code_[i].off == next_rule) code_[i].off = static_cast<std::int16_t>(code_.size() - i - 1);
    }
  }
  // The kernel gets the frames of a queue that has no socket.
  void redirect() {
    load(BPF_W, BPF_REG_2, context, offsetof(xdp_md, rx_queue_index));
    add({.code = BPF_LD | BPF_DW,
         .dst_reg = BPF_REG_1,
         .src_reg = BPF_PSEUDO_MAP_FD,
         .imm = sockets_});
    add({});  // the upper half of that constant
    add({.code = BPF_ALU64 | BPF_MOV, .dst_reg = BPF_REG_3, .imm = XDP_PASS});
    add({.code = BPF_JMP | BPF_CALL, .imm = BPF_FUNC_redirect_map});
    add({.code = BPF_JMP | BPF_EXIT});
  }
  void pass() {
    add({.code = BPF_ALU64 | BPF_MOV, .dst_reg = BPF_REG_0, .imm = XDP_PASS});
    add({.code = BPF_JMP | BPF_EXIT});
  }
  // Sets errno if the result is not open.
  File load_into_kernel() const {
    return File(
        bpf_prog_load(BPF_PROG_TYPE_XDP, "starling", "", code_.data(), code_.size(), nullptr));
  }

 private:
  static constexpr std::uint8_t context = 1, frame = 2, frame_end = 3, scratch = 4;  // registers
  static constexpr std::int16_t next_rule = -1;  // a jump that redirect_if() resolves

  void add(bpf_insn instruction) { code_.push_back(instruction); }
  void load(int size, unsigned to, unsigned from, std::size_t offset) {
    bpf_insn instruction{.code = static_cast<std::uint8_t>(BPF_LDX | BPF_MEM | size),
                         .off = static_cast<std::int16_t>(offset)};
    instruction.dst_reg = to & 0xf;
    instruction.src_reg = from & 0xf;
    add(instruction);
  }
  // Skips the rule if `offset` has `relation` to the frame's size.
  void skip_if_offset(std::size_t offset, int relation) {
    add({.code = BPF_ALU64 | BPF_MOV | BPF_X, .dst_reg = scratch, .src_reg = frame});
    add({.code = BPF_ALU64 | BPF_ADD, .dst_reg = scratch, .imm = static_cast<int>(offset)});
    add({.code = static_cast<std::uint8_t>(BPF_JMP | BPF_X | relation),
         .dst_reg = scratch,
         .src_reg = frame_end,
         .off = next_rule});
  }

  int sockets_;
  std::vector<bpf_insn> code_;
};

}  // namespace

std::expected<XdpFilter, std::string> XdpFilter::attach(InterfaceIndex interface,
                                                        const std::optional<LocalAddress>& only) {
  const auto failed = [](const char* step) {
    const int error = errno;
    const char* remedy = "it needs Linux 5.9, and an MTU at which the NIC supports XDP";
    if (error == EPERM || error == EACCES) remedy = "grant CAP_BPF, CAP_PERFMON and CAP_NET_ADMIN";
    if (error == EBUSY || error == EEXIST) remedy = "remove the interface's other XDP program";
    return std::unexpected(std::string("XDP filter failed; ") + remedy + ": step=" + step +
                           " error=" + errno_text(error));
  };
  XdpFilter filter;
  const auto sockets = std::exchange(unattached_sockets, {});
  if (sockets.empty()) return filter;
  filter.sockets_ = File(bpf_map_create(BPF_MAP_TYPE_XSKMAP, "starling", sizeof(std::uint32_t),
                                        sizeof(int), sockets.rbegin()->first + 1, nullptr));
  if (!filter.sockets_.open()) return failed("map");
  for (const auto& [queue, socket] : sockets) {
    if (bpf_map_update_elem(filter.sockets_.descriptor(), &queue, &socket, BPF_ANY) != 0)
      return failed("map");
  }
  XdpProgram program(filter.sockets_);
  if (only) {
    for (const IpAddress& address : steered_addresses(interface, *only))
      program.redirect_if(datagram_tests(*only, address));
    program.pass();
  } else {
    program.redirect();
  }
  filter.program_ = program.load_into_kernel();
  if (!filter.program_.open()) return failed("load");
  filter.link_ = File(
      bpf_link_create(filter.program_.descriptor(), static_cast<int>(interface), BPF_XDP, nullptr));
  if (!filter.link_.open()) return failed("attach");
  return filter;
}

}  // namespace starling::io

// The driver calls these instead of libxdp's functions, always with a configuration.
int xsk_socket__create(xsk_socket** xsk, const char* ifname, __u32 queue_id, xsk_umem* umem,
                       xsk_ring_cons* rx, xsk_ring_prod* tx, const xsk_socket_config* config) {
  const auto next = reinterpret_cast<decltype(&xsk_socket__create)>(::dlsym(RTLD_NEXT, __func__));
  return starling::io::create_without_program(xsk, queue_id, *config, [&](const auto& changed) {
    return next(xsk, ifname, queue_id, umem, rx, tx, &changed);
  });
}

int xsk_socket__create_shared(xsk_socket** xsk_ptr, const char* ifname, __u32 queue_id,
                              xsk_umem* umem, xsk_ring_cons* rx, xsk_ring_prod* tx,
                              xsk_ring_prod* fill, xsk_ring_cons* comp,
                              const xsk_socket_config* config) {
  const auto next =
      reinterpret_cast<decltype(&xsk_socket__create_shared)>(::dlsym(RTLD_NEXT, __func__));
  return starling::io::create_without_program(xsk_ptr, queue_id, *config, [&](const auto& changed) {
    return next(xsk_ptr, ifname, queue_id, umem, rx, tx, fill, comp, &changed);
  });
}
