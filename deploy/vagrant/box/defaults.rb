# The Vagrantfile inside each box. scripts/box fills in the architecture.
architecture = "@ARCHITECTURE@"

Vagrant.configure("2") do |config|
  config.vm.guest = :debian

  config.vm.provider "virtualbox" do |virtualbox|
    virtualbox.check_guest_additions = false
    # With one driver for all network cards, the kernel numbers them in the order of their slots.
    virtualbox.default_nic_type = "virtio"
  end

  next unless architecture == "arm64"

  # The defaults of vagrant-libvirt describe a PC. Firmware in ROM needs no file of UEFI variables for each machine.
  config.vm.provider "libvirt" do |libvirt|
    firmware = %w[/usr/share/qemu-efi-aarch64/QEMU_EFI.fd /usr/share/edk2/aarch64/QEMU_EFI.fd]
    libvirt.loader = firmware.find { |path| File.exist?(path) } || firmware.first
    libvirt.machine_arch = "aarch64"
    libvirt.machine_type = "virt"
    libvirt.cpu_mode = "host-passthrough"
    libvirt.features = []
    libvirt.inputs = []
    libvirt.graphics_type = "none"
  end
end
