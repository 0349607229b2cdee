"""The three programs of the CSI driver, each as in a container, and kubelet's calls to them."""
import contextlib
import json
import os
import signal
import subprocess
import time

import grpc

import csi_client

T = os.environ['VS_TEST_DIR']
MIB = 1 << 20
running = []


def wait_for(what, condition):
    end = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < end, f'timed out: {what}'
        time.sleep(0.05)


def children(pid):
    found = []
    for task in os.listdir(f'/proc/{pid}/task'):
        with contextlib.suppress(FileNotFoundError), open(f'/proc/{pid}/task/{task}/children') as f:
            found += map(int, f.read().split())
    return found


def read(path):
    with open(path) as f:
        return f.read()


def write(path, text):
    with open(path, 'w') as f:
        f.write(text)


def admin(*arguments, on=f'{T}/d1'):
    return json.loads(subprocess.check_output(['veristore-admin', '-s', on, *arguments, '--json']))


@contextlib.contextmanager
def refused(code, text=''):
    try:
        yield
    except grpc.RpcError as error:
        assert error.code().name == code and text in error.details(), (error.code(), error.details())
    else:
        raise AssertionError(f'no error {code}')


@contextlib.contextmanager
def fails(*numbers):
    try:
        yield
    except OSError as error:
        assert error.errno in numbers, error
    else:
        raise AssertionError(f'no error {numbers}')


def capability(mode='MULTI_NODE_MULTI_WRITER', flags=()):
    return {'mount': {'mount_flags': list(flags)}, 'access_mode': {'mode': mode}}


class Container:
    """The first process of its own PID and mount namespaces."""

    def __init__(self, log, socket, *arguments, program='veristore-csi', waits=True):
        self.log, self.socket, self.arguments = f'{T}/{log}.err', socket, (program, *arguments)
        running.append(self)
        self.start(waits)

    def start(self, waits=True):
        with open(self.log, 'a') as log:
            self.parent = subprocess.Popen(
                ['unshare', '--pid', '--kill-child', '--mount-proc', '--propagation', 'unchanged',
                 *self.arguments], stderr=log)
        wait_for(f'{self.socket} answers', self.answers if waits else lambda: children(self.parent.pid))
        self.pid, = children(self.parent.pid)

    def answers(self):
        assert self.parent.poll() is None, read(self.log)
        return not subprocess.call(['veristore-csi', 'probe', '--socket', self.socket], stderr=subprocess.DEVNULL)

    def stop(self, number=signal.SIGKILL):
        """It returns when the namespace is empty."""
        os.kill(self.pid, number)
        return self.parent.wait(120)

    def __call__(self, method, **fields):
        return csi_client.call(self.socket, method, **fields)


class Controller(Container):
    def __init__(self, identity='provisioner-csi'):
        socket = f'{T}/{identity}.sock'
        super().__init__(identity, socket, 'controller', '--socket', socket, '--identity', f'{T}/{identity}.identity')

    def create(self, name, size=64 * MIB, **fields):
        fields = {'capacity_range': {'required_bytes': size}, 'volume_capabilities': [capability()], **fields}
        return self('CreateVolume', name=name, **fields)['volume']


class Node:
    def __init__(self, name):
        self.root = f'{T}/{name}'
        os.mkdir(self.root)
        subprocess.check_call(['mount', '-t', 'tmpfs', '--make-shared', 'kubelet', self.root])
        self.state, self.registration = f'{self.root}/state', f'{self.root}/reg.sock'
        socket = f'{self.state}/csi.sock'
        self.mounter = Container(f'{name}-mounter', f'{self.state}/mounter.sock', 'mounter', '--state', self.state,
                                 '--identity', f'{T}/client-node.identity')
        self.plugin = Container(f'{name}-plugin', socket, 'node', '--socket', socket, '--state', self.state,
                                '--node-id', name, '--registration-socket', self.registration)

    def add_mounter(self, name, **how):
        """As in a rolling update, beside the present one."""
        socket = f'{self.root}/{name}.sock'
        return Container(name, socket, 'mounter', '--state', self.state, '--identity', f'{T}/client-node.identity',
                         '--socket', socket, **how)

    def staging(self, volume):
        return f'{self.root}/staged {volume}'

    def stage(self, volume, **kind):
        if not self.mounts(self.staging(volume)):
            os.makedirs(self.staging(volume), exist_ok=True)
        self.plugin('NodeStageVolume', volume_id=volume, staging_target_path=self.staging(volume),
                    volume_capability=capability(**kind))

    def publish(self, volume, pod, readonly=False, **kind):
        self.plugin('NodePublishVolume', volume_id=volume, staging_target_path=self.staging(volume),
                    target_path=f'{self.root}/{pod}', volume_capability=capability(**kind), readonly=readonly)
        return f'{self.root}/{pod}'

    def unpublish(self, volume, target):
        self.plugin('NodeUnpublishVolume', volume_id=volume, path=target)

    def unstage(self, volume):
        self.plugin('NodeUnstageVolume', volume_id=volume, path=self.staging(volume))

    def stats(self, volume, path):
        return self.plugin('NodeGetVolumeStats', volume_id=volume, path=path)

    def mounts(self, below=None):
        points = (line.split()[4].replace('\\040', ' ') for line in read('/proc/self/mountinfo').splitlines())
        return [point for point in points if point == below or point.startswith((below or self.root) + '/')]

    def supervisor(self, volume):
        pid, = (pid for pid in children(self.mounter.pid) if f'/{volume}\0' in read(f'/proc/{pid}/cmdline'))
        return pid

    def worker(self, volume):
        pid, = (pid for pid in children(self.supervisor(volume)) if 'veristore' in read(f'/proc/{pid}/cmdline'))
        return pid
